package workspace

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Plan completes the workspace once the job's inputs are in it. It adds the private models and output
// folders that the graph names, works out each node's cache key and copies the node packs for a new
// user. savedFolder is the folder that holds the user's files below each folder of private models.
func (j *Job) Plan(graph *workflow.Graph, info *workflow.ObjectInfo, savedFolder string) error {
	mentions := map[string][]mention{}
	var all []mention
	for _, n := range graph.Nodes {
		class, _ := info.Class(n.ClassType)
		mentions[n.ID] = mentionsOf(n, class)
		all = append(all, mentions[n.ID]...)
	}
	j.usesShm = slices.ContainsFunc(all, func(m mention) bool { return strings.Contains(m.text, sharedMemory) })
	if err := j.addPrivateFiles(savedFolder, all); err != nil {
		return err
	}
	if err := j.linkTopLevel(); err != nil {
		return err
	}
	j.createOutputFolders(graph, info)
	j.keys = planKeys(graph, info, mentions, j.staged)
	j.packUse = planPackUse(graph, info, mentions)
	j.checksumNamesakes() // usually while the GPU is still busy with the previous job
	j.downloads, j.models = j.host.downloads.list(true), j.run.listSharedModels()
	j.account = savedFolder
	_, err := j.host.homeOf(j.run, j.user, j.account)
	return err
}

// mention is a string in a node's inputs, in lower case and with forward slashes.
type mention struct {
	text   string
	listed bool // it is one of the input's declared choices, which everyone has
}

func mentionsOf(n *workflow.Node, class *workflow.Class) (found []mention) {
	specs := class.Live(n)
	for _, in := range n.Inputs {
		if in.Link != nil {
			continue
		}
		var choices []string
		if i := slices.IndexFunc(specs, func(s workflow.InputSpec) bool { return s.Name == in.Name }); i >= 0 {
			choices = specs[i].OptionNames()
		}
		// The graph has been parsed and the function changes nothing, so this cannot fail.
		_, _ = rawjson.RewriteStrings(in.Raw, func(s string) (string, error) {
			if s != "" {
				found = append(found, mention{strings.ToLower(strings.ReplaceAll(s, `\`, "/")), slices.Contains(choices, s)})
			}
			return s, nil
		})
	}
	return found
}

// names reports whether a node could reach a file through this string: by its name, its folder, a
// frame pattern or, for a model, its stem. A wrong yes only costs a cache hit.
func (m mention) names(f stagedFile) bool {
	full := strings.ToLower(f.path)
	dir, base := path.Split(full)
	if f.model && m.listed {
		return path.Base(m.text) == base
	}
	if f.model && containsWord(m.text, strings.TrimSuffix(base, path.Ext(base))) || containsWord(m.text, base) {
		return true
	}
	if len(m.text) > 1500 {
		return false
	}
	folder, _ := workflow.SplitAnnotation(strings.Trim(m.text, ` "'`))
	if pattern := strings.IndexAny(folder, "%#*?["); pattern >= 0 {
		folder = path.Dir(folder[:pattern] + "x")
	}
	last := path.Base(folder)
	return !f.model && last == "." || strings.Contains("/"+dir, "/"+last+"/")
}

// containsWord reports whether text contains word with no letter or digit directly before or after it.
func containsWord(text, word string) bool {
	inWord := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for from := 0; word != ""; from++ {
		i := strings.Index(text[from:], word)
		if i < 0 {
			break
		}
		from += i
		before, _ := utf8.DecodeLastRuneInString(text[:from])
		after, _ := utf8.DecodeRuneInString(text[from+len(word):])
		if !inWord(before) && !inWord(after) {
			return true
		}
	}
	return false
}

// cacheKeys are the parts of a job's cache keys that do not depend on its user.
type cacheKeys struct {
	shared  []string          // nodes whose results all users may share
	private map[string]string // by node: a digest of the files that it can name
	all     string            // a digest of all of the job's files
}

// forUser returns the key of each node, and the key of nodes that are created while the job runs.
func (k cacheKeys) forUser(userKey string) (keys map[string]string, other string) {
	keys = make(map[string]string, len(k.shared)+len(k.private))
	for _, id := range k.shared {
		keys[id] = ""
	}
	for id, files := range k.private {
		keys[id] = userKey + "/" + files
	}
	return keys, userKey + "/" + k.all
}

// keyWithoutFiles is the key that forUser gives to a private node that names no file.
func keyWithoutFiles(userKey string) string { return userKey + "/" + digest(nil) }

func planKeys(graph *workflow.Graph, info *workflow.ObjectInfo, mentions map[string][]mention, staged []stagedFile) cacheKeys {
	staged = slices.SortedFunc(slices.Values(staged), func(a, b stagedFile) int { return cmp.Compare(a.path, b.path) })
	keys := cacheKeys{private: map[string]string{}, all: digest(staged)}
	for _, n := range graph.Nodes {
		class, _ := info.Class(n.ClassType)
		var named []stagedFile
		for _, f := range staged {
			if slices.ContainsFunc(mentions[n.ID], func(m mention) bool { return m.names(f) }) {
				named = append(named, f)
			}
		}
		switch {
		case computesNames(n, class):
			keys.private[n.ID] = keys.all
		case len(named) == 0 && isShareable(n, class):
			keys.shared = append(keys.shared, n.ID)
		default:
			keys.private[n.ID] = digest(named)
		}
	}
	return keys
}

func digest(files []stagedFile) string {
	var list []byte
	for _, f := range files {
		list = fmt.Appendf(list, "%q %s\n", f.path, f.version)
	}
	sum := sha256.Sum256(list)
	return hex.EncodeToString(sum[:16])
}

// computesNames reports whether another node may hand this one the name of any file.
func computesNames(n *workflow.Node, class *workflow.Class) bool {
	specs := class.Live(n)
	for _, in := range n.Inputs {
		if in.Link == nil {
			continue
		}
		i := slices.IndexFunc(specs, func(s workflow.InputSpec) bool { return s.Name == in.Name })
		switch {
		case class == nil, class.Takes(n.ClassType, in.Name).Reads():
			return true
		case i >= 0 && specs[i].Type == workflow.TypeCombo && (!class.Core() || workflow.Loads(n.ClassType, in.Name) != ""):
			return true
		case i >= 0 && !class.Core() && strings.Contains(specs[i].Type, "STRING"):
			return true
		}
	}
	return false
}

// isShareable reports whether a node only loads or patches models, and is fully described by links,
// numbers and declared choices. Anything looser leaks: some loaders match part of a file's name.
func isShareable(n *workflow.Node, class *workflow.Class) bool {
	if class == nil || class.OutputNode || len(class.Outputs) == 0 {
		return false
	}
	for _, output := range class.Outputs {
		if name, _ := rawjson.Text(output); !isModelType(name) {
			return false
		}
	}
	if slices.ContainsFunc(class.Inputs, func(in workflow.InputSpec) bool { return in.Section == workflow.Hidden }) {
		return false
	}
	specs := class.Live(n)
	for _, in := range n.Inputs {
		text, isText := rawjson.Text(in.Raw)
		switch {
		case in.Link != nil:
		case isText:
			i := slices.IndexFunc(specs, func(s workflow.InputSpec) bool { return s.Name == in.Name })
			if i < 0 || !slices.Contains(specs[i].OptionNames(), text) {
				return false
			}
		case len(in.Raw) == 0, in.Raw[0] == '{', in.Raw[0] == '[':
			return false
		}
	}
	return true
}

// isModelType reports whether values of a type are models or, like BLOCKSWAPARGS, options for loading one.
func isModelType(name string) bool {
	endings := []string{"MODEL", "CLIP", "CLIP_VISION", "VAE", "ENCODER", "CONTROL_NET", "CONTROLNET", "MODEL_PATCH", "GLIGEN", "PHOTOMAKER", "ARGS"}
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) })
}
