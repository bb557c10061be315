package saved

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// Comfy's own API keys are never stored, but node packs have fields for other providers' keys. These
// are recognised by the name of the field, or by the provider's format wherever they appear.
var (
	secretName = regexp.MustCompile(`(?i)(api|access|private|licen[cs]e)[ _-]?key|secret|password|credential|authorization|bearer|(api|access|auth)[ _-]?token`)
	// A field such as "key" or "trigger_token" only counts if its value looks like a key too.
	vagueName = regexp.MustCompile(`(?i)(^|[ ._-])(token|key)$`)
	keyLike   = regexp.MustCompile(`^[[:graph:]]{16,}$`)
	// wordsOnly matches names such as expanded_caption, choices[0].finishReason and ohwx_style_v2. No provider issues such keys.
	wordsOnly = regexp.MustCompile(`^[[:punct:]]*(` + word + `[[:punct:]]+)*` + word + `$`)
	// Prefixes that also start file names, as in key_light_reference_01.png, need an unbroken run after them.
	// A title that was taken from a prompt starts with a capital.
	secretText      = regexp.MustCompile(capitalisedFile + `|\b([Ss]k-|[Rr]8_|[Xx]ai-|[Gg]sk_|[Gg]h[pousr]_|AIza)[\w-]{20,}|\b([Ss]k|[Hh]f|[Kk]ey)_(live_|test_)?[A-Za-z0-9]{20}[\w-]*|\b[Cc]omfyui-[0-9a-f]{32,}|(?i:\bBearer [\w.~+/=-]{16,})`)
	notSecretText   = regexp.MustCompile(`^` + capitalisedFile + `$`)
	secretParameter = regexp.MustCompile(`(?i)[?&](token|key|api_?key|access_token)=[^&\s)"]+&?`)
	// stringClass matches nodes that hold or combine text, including those of node packs.
	stringClass = regexp.MustCompile(`(?i)string|text|primitive`)
)

const (
	word = `([A-Za-z]?[a-z]{0,14}([A-Z][a-z]{2,14})*|[A-Z]{1,12})\d{0,4}`
	// capitalisedFile matches names such as Key_VisualCampaignSpring2027.png, which start like a key in a title.
	capitalisedFile = `\b(Sk[_-]|R8_|Xai-|Gsk_|Gh[pousr]_|Hf_|Key_)[\w.-]+\.[a-z]\w+`

	minKeyLength = 8 // shorter values of secret fields are settings
	// With more keys than this, only strings that are a whole key are emptied.
	maxSearchedKeys = 100
	// Following wires is costly, so it is done for this many workflows and prompts in one document.
	maxTracedGraphs = 100
)

// RemoveKeys returns a JSON document without the API keys in it. Every workflow that passes from one person to
// another goes through it. The document may be a workflow, a prompt or anything that contains them; invalid JSON is
// returned unchanged. info, which may be nil, names the fields of nodes. related documents, such as the prompt that a
// workflow was queued with, name further fields. found reports whether any of the documents has a key.
func RemoveKeys(doc []byte, info *workflow.ObjectInfo, related ...[]byte) (clean []byte, found bool) {
	if rawjson.Check(doc) != nil {
		return doc, false
	}
	related = slices.DeleteFunc(slices.Clone(related), func(raw []byte) bool { return rawjson.Check(raw) != nil })
	f := keyFinder{info: info, keys: map[string]bool{}, public: map[string]bool{}}
	for _, raw := range append(related, doc) {
		f.scan("", raw)
	}
	remove := f.remover()
	if clean, _ = rawjson.RewriteStrings(doc, remove); clean != nil { // remove never fails
		return clean, true
	}
	return doc, slices.ContainsFunc(related, func(raw []byte) bool {
		changed, _ := rawjson.RewriteStrings(raw, remove)
		return changed != nil
	})
}

// RemoveKeysFromText is RemoveKeys for plain text, such as a title or an error message.
func RemoveKeysFromText(text string, info *workflow.ObjectInfo, related ...[]byte) string {
	if len(text) < minKeyLength {
		return text
	}
	f := keyFinder{info: info, keys: map[string]bool{}, public: map[string]bool{}}
	for _, raw := range related {
		if rawjson.Check(raw) == nil {
			f.scan("", raw)
		}
	}
	clean, _ := f.remover()(text) // it never fails
	return clean
}

// keyFinder collects the values of secret fields.
type keyFinder struct {
	info   *workflow.ObjectInfo
	keys   map[string]bool
	public map[string]bool // the defaults and choices of those fields, which everyone has
	traced int
}

func mayHoldKey(field string) bool {
	return secretName.MatchString(field) || vagueName.MatchString(field)
}

func (f *keyFinder) add(field, value string) {
	value = strings.TrimSpace(value)
	if len(value) >= minKeyLength && (secretName.MatchString(field) || vagueName.MatchString(field) && keyLike.MatchString(value) && !wordsOnly.MatchString(value)) {
		f.keys[value] = true
	}
}

// scan searches a valid JSON value at any depth. name is its name in the enclosing object.
func (f *keyFinder) scan(name string, raw json.RawMessage) {
	var members []rawjson.Span
	switch rawjson.Begins(raw) {
	case '"':
		text, _ := rawjson.Text(raw)
		f.add(name, text)
	case '[':
		members, _ = rawjson.ArraySpans(raw, 0)
	case '{':
		members, _ = rawjson.ObjectSpans(raw, 0)
		f.scanObject(raw, members)
	}
	for _, m := range members {
		f.scan(m.Key, raw[m.Start:m.End])
	}
}

// scanObject finds the values that are not stored beside their fields' names.
func (f *keyFinder) scanObject(raw json.RawMessage, members []rawjson.Span) {
	for i, m := range members {
		switch m.Key {
		case "widgets_values":
			var n node
			_ = json.Unmarshal(raw, &n) // Members of the wrong type are skipped.
			f.scanNode(&n)
		case "class_type":
			class, _ := rawjson.Text(raw[m.Start:m.End])
			f.notePublicValues(class)
		case "nodes":
			f.traceWorkflow(raw)
		}
		if i > 0 {
			continue
		}
		first, _ := rawjson.ObjectSpans(raw, m.Start)
		if _, isPrompt := rawjson.Find(first, "class_type"); isPrompt {
			f.tracePrompt(raw)
		}
	}
}

// scanNode names a saved node's values by its class and, in case that is unknown, by the inputs saved with it.
func (f *keyFinder) scanNode(n *node) {
	f.notePublicValues(n.Type)
	n.NamedValues = nil // scan reads that copy, which may differ.
	for field, value := range newMaker(document{&savedfile.Document{}}, f.info).widgets(n) {
		if text, ok := rawjson.Text(value); ok {
			f.add(field, text)
		}
	}
	fields := slices.DeleteFunc(slices.Clone(n.Inputs), func(in slot) bool { return in.Widget == nil })
	values := slices.DeleteFunc(n.List(), savedfile.IsControl)
	if len(fields) != len(values) { // Some frontends save only the fields that have a wire.
		return
	}
	for i, in := range fields {
		if text, ok := rawjson.Text(values[i]); ok {
			f.add(in.Name, text)
		}
	}
}

func (f *keyFinder) notePublicValues(className string) {
	class, ok := f.info.Class(className)
	if !ok {
		return
	}
	for _, in := range class.Inputs {
		if !mayHoldKey(in.Name) {
			continue
		}
		initial, _ := rawjson.Text(in.Initial())
		for _, value := range append([]string{initial}, in.OptionNames()...) {
			f.public[strings.TrimSpace(value)] = true
		}
	}
}

// traceWorkflow follows the wires into secret fields, also those of muted and bypassed nodes.
func (f *keyFinder) traceWorkflow(raw json.RawMessage) {
	if f.traced >= maxTracedGraphs {
		return
	}
	doc, err := parse(raw)
	if err != nil {
		return
	}
	wired := false
	for _, n := range doc.All {
		n.Mode = 0
		wired = wired || slices.ContainsFunc(n.Inputs, func(in slot) bool { return in.Link != "" && mayHoldKey(in.Name) })
	}
	if !wired {
		return
	}
	m := newMaker(doc, f.info)
	m.walk(&scope{graph: &doc.Graph})
	f.tracePrompt(rawjson.Encode(m.out))
	f.traced++
}

func (f *keyFinder) tracePrompt(raw json.RawMessage) {
	graph, err := workflow.ParseGraph(raw)
	if err != nil {
		return
	}
	constant, wired, visited := graph.Constants(), false, map[string]bool{}
	for _, n := range graph.Nodes {
		for i, in := range n.Inputs {
			if !mayHoldKey(in.Name) || in.Link != nil && f.traced >= maxTracedGraphs {
				continue
			}
			wired = wired || in.Link != nil
			if value, ok := constant(&n.Inputs[i]); ok {
				f.add(in.Name, value)
			}
			if secretName.MatchString(in.Name) {
				f.traceStrings(graph, in.Link, visited)
			}
		}
	}
	if wired {
		f.traced++
	}
}

// traceStrings collects what looks like a key in the string nodes that feed a secret field. Their output may be
// unknown, as with a node pack's, or differ from what they store, as when two parts are joined.
func (f *keyFinder) traceStrings(graph *workflow.Graph, link *workflow.Link, visited map[string]bool) {
	if link == nil || visited[link.Node] {
		return
	}
	visited[link.Node] = true
	n, ok := graph.Node(link.Node)
	if !ok || !stringClass.MatchString(n.ClassType) {
		return
	}
	for _, in := range n.Inputs {
		if text, _ := rawjson.Text(in.Raw); keyLike.MatchString(strings.TrimSpace(text)) {
			f.add("api_key", text)
		}
		f.traceStrings(graph, in.Link, visited)
	}
}

// remover returns a function that takes the keys that were found, and any in a known format, out of a string.
func (f *keyFinder) remover() func(string) (string, error) {
	maps.DeleteFunc(f.keys, func(key string, _ bool) bool { return f.public[key] })
	var pairs []string
	if len(f.keys) <= maxSearchedKeys {
		for _, key := range slices.SortedFunc(maps.Keys(f.keys), func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) }) {
			pairs = append(pairs, key, "")
		}
	}
	replacer := strings.NewReplacer(pairs...)
	return func(text string) (string, error) {
		if f.keys[strings.TrimSpace(text)] {
			return "", nil
		}
		return withoutSecretParameters(withoutKnownFormats(replacer.Replace(text))), nil
	}
}

func withoutKnownFormats(text string) string {
	return secretText.ReplaceAllStringFunc(text, func(match string) string {
		if notSecretText.MatchString(match) {
			return match
		}
		return ""
	})
}

// withoutSecretParameters keeps the other parameters of a link valid.
func withoutSecretParameters(text string) string {
	for range 2 { // A match includes the separator of the next parameter, so each pass skips every other one.
		text = secretParameter.ReplaceAllStringFunc(text, func(match string) string {
			if strings.HasSuffix(match, "&") {
				return match[:1]
			}
			return ""
		})
	}
	return text
}
