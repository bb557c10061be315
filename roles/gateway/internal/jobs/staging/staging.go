// Package staging selects the files of a user that a job needs in its workspace. The prompt is
// never changed: a wrong guess costs a transfer or a "file not found", and exposes no other user's file.
package staging

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const (
	// MaxFiles limits one folder or pattern, and also a job's inferred files together.
	MaxFiles = 2000
	// MaxInferredBytes limits the files that a job is given without naming them.
	MaxInferredBytes = 2 << 30

	maxStrings  = 50_000 // strings and lines examined in one job
	maxSearches = 200    // folders and patterns expanded in one job
	maxHints    = 200    // name fragments that rank the uploads
)

// Job is the input of Select.
type Job struct {
	Graph   *workflow.Graph
	Info    *workflow.ObjectInfo // nil while no GPU is known
	Lists   inventory.FileLists
	Outputs []string     // the output nodes that will run
	Models  []string     // the model names that may refer to a result of an earlier job
	Files   []files.File // all of the user's
}

// Selection lists each file at most once.
type Selection struct {
	Named    []files.File // the workflow refers to these
	Inferred []files.File // the workflow may refer to these when it runs
}

// Select chooses a job's files. It fails if the job reads a folder or pattern that is too large.
//
// When a path is computed at run time, the job is also given the user's uploads, up to MaxFiles and
// MaxInferredBytes: first those whose names contain text from the nodes that compute the path, then
// the newest. A top-level folder is taken whole or not at all, so no sequence is cut short.
func Select(job Job) (Selection, error) {
	s := &selector{Job: job, index: newIndex(job.Files), constant: job.Graph.Constants(), taken: map[string]bool{}, searched: map[string]index{}}
	for _, n := range upstream(job.Graph, job.Outputs) {
		if err := s.node(n); err != nil {
			return Selection{}, err
		}
	}
	for _, name := range job.Models {
		for _, folder := range workflow.OutputModelFolders() {
			s.name(s.index.file("output/" + folder + "/" + name))
		}
	}
	if len(s.computed) > 0 {
		s.guessComputed()
	}
	s.infer()
	return s.out, nil
}

type selector struct {
	Job
	index    index
	constant func(*workflow.Input) (string, bool)

	out        Selection
	taken      map[string]bool  // by path
	searched   map[string]index // the results of expand
	examined   int              // strings
	candidates []index          // groups of files to infer, best first
	computed   []string         // the nodes whose output is used as a path
}

// upstream returns the given nodes and all that they depend on.
func upstream(g *workflow.Graph, ids []string) (out []*workflow.Node) {
	seen := map[string]bool{}
	for queue := slices.Clone(ids); len(queue) > 0; queue = queue[1:] {
		n, ok := g.Node(queue[0])
		if !ok || seen[n.ID] {
			continue
		}
		seen[n.ID] = true
		out = append(out, n)
		for _, in := range n.Inputs {
			if in.Link != nil {
				queue = append(queue, in.Link.Node)
			}
		}
	}
	return out
}

// reference is a string, and how its node uses it.
type reference struct {
	value   string
	role    role
	bases   []string // see Paths
	choice  bool     // chosen from a list
	appends bool
}

func (s *selector) node(n *workflow.Node) error {
	class, _ := s.Info.Class(n.ClassType)
	var roots []string // the values of inputs such as root_dir
	for i := range n.Inputs {
		if text, ok := s.constant(&n.Inputs[i]); ok && files.Area(text).Valid() && !slices.Contains(roots, text) {
			roots = append(roots, text)
		}
	}
	var refs []reference
	appending := appends(n)
	for i := range n.Inputs {
		in := &n.Inputs[i]
		spec, _ := class.Input(in.Name)
		ref := reference{role: roleOf(class, n, in.Name), bases: slices.Clone(roots), choice: spec.Type == workflow.TypeCombo, appends: appending}
		for _, source := range s.Lists.Of(n.ClassType, in.Name) {
			if source.ModelFolder == "" {
				ref.role, ref.bases = roleRead, append(ref.bases, source.Area)
			}
		}
		if class.Takes(n.ClassType, in.Name) == workflow.Dataset {
			ref.bases = append(ref.bases, "output/"+workflow.DatasetFolder)
		}
		values := s.strings(in)
		if in.Link != nil && values == nil && ref.role == roleRead {
			s.computed = append(s.computed, in.Link.Node)
		}
		for _, value := range values {
			ref.value = value
			refs = append(refs, ref)
		}
	}
	namesFile := false
	for _, ref := range refs {
		namesFile = s.nameFiles(ref) || namesFile
	}
	for _, ref := range refs {
		if files.Area(ref.value).Valid() && (namesFile || ref.choice) {
			continue // it says where the node's file is, and does not mean the whole folder
		}
		if err := s.nameGroups(ref); err != nil {
			return err
		}
	}
	return nil
}

// strings returns the strings of an input at any depth, or nil if its value is computed at run time.
func (s *selector) strings(in *workflow.Input) []string {
	if in.Link == nil {
		return s.nested(in.Raw, nil)
	}
	if text, ok := s.constant(in); ok {
		return s.split(text, []string{})
	}
	return nil
}

func (s *selector) nested(raw json.RawMessage, out []string) []string {
	// The function changes nothing and never fails.
	_, _ = rawjson.RewriteStrings(raw, func(text string) (string, error) {
		out = s.split(text, out)
		return text, nil
	})
	return out
}

// split appends the strings of a text that is JSON, as editor widgets store it, or else its lines.
func (s *selector) split(text string, out []string) []string {
	raw := []byte(text)
	if first := rawjson.Begins(raw); (first == '{' || first == '[') && rawjson.Check(raw) == nil {
		return s.nested(raw, out)
	}
	for line := range strings.SplitSeq(text, "\n") {
		if line != "" && len(line) <= maxPathBytes && s.examined < maxStrings {
			s.examined++
			out = append(out, line)
		}
	}
	return out
}

// nameFiles adds the single files that ref names, and reports whether there are any.
func (s *selector) nameFiles(ref reference) (found bool) {
	for _, p := range Paths(ref.value, ref.bases...) {
		if ref.role == roleWrite && !ref.appends && !strings.HasPrefix(p, "input/") {
			continue
		}
		file := s.index.file(p)
		s.name(file)
		found = found || len(file) > 0
	}
	return found
}

// nameGroups adds the folders and patterns that ref names.
func (s *selector) nameGroups(ref reference) error {
	if ref.role == roleText || ref.role == roleWrite {
		return nil
	}
	for _, p := range Paths(ref.value, ref.bases...) {
		if ref.role == roleEither && !strings.HasPrefix(p, "input/") {
			continue
		}
		group, isRoot := s.expand(p), files.Area(p).Valid()
		if ref.role != roleRead {
			s.suggest(ref.value, p, group)
			continue
		}
		if isRoot && !group.fits() { // most loaders ignore subfolders
			group = group.filter(func(e entry) bool { return e.Place.Subfolder == "" })
		}
		switch {
		case len(group) > MaxFiles:
			return FolderTooLarge(ref.value, len(group))
		case isRoot && !group.fits():
			return cluster.Errorf(cluster.TooLarge, "The folder %q contains more than %d GB of files. Specify a single file or a subfolder instead.", ref.value, MaxInferredBytes>>30)
		}
		s.name(group)
	}
	return nil
}

// FolderTooLarge is the error for a folder or pattern with more than MaxFiles files.
func FolderTooLarge(name string, count int) error {
	return cluster.Errorf(cluster.TooLarge, "The folder %q has %d files, but a job can use at most %d. Use a smaller folder.", name, count, MaxFiles)
}

// suggest handles a string that matches files, in an input that may not be a path at all.
func (s *selector) suggest(value, p string, group index) {
	looksLikePath := strings.ContainsAny(value, `/\`) || len(path.Ext(value)) > 1
	switch {
	case len(group) == 0, files.Area(p).Valid():
	case looksLikePath && group.fits():
		s.name(group)
	case !strings.ContainsAny(value, "*?"):
		s.candidates = append(s.candidates, group)
	}
}

// expand returns the files in the folder p, or else those that match the pattern p.
func (s *selector) expand(p string) index {
	if group, done := s.searched[p]; done || len(s.searched) >= maxSearches || len(s.index.file(p)) > 0 {
		return group
	}
	group := s.index.folder(p)
	if len(group) == 0 {
		pattern, prefix := compilePattern(p)
		if pattern == nil {
			return nil
		}
		group = s.index.withPrefix(prefix).filter(func(e entry) bool { return pattern.MatchString(e.path) })
	}
	s.searched[p] = group
	return group
}

func (s *selector) name(group index) {
	for _, e := range group {
		if !s.taken[e.path] {
			s.taken[e.path] = true
			s.out.Named = append(s.out.Named, e.File)
		}
	}
}

// guessComputed lists the candidates for paths that are only known at run time.
func (s *selector) guessComputed() {
	var hints []string
	for _, n := range upstream(s.Graph, s.computed) {
		for i := range n.Inputs {
			for _, text := range s.strings(&n.Inputs[i]) {
				if len(text) >= 3 && len(hints) < maxHints && !slices.Contains(hints, text) {
					hints = append(hints, text)
				}
			}
		}
	}
	var fragments []string
	for _, hint := range hints {
		for _, p := range Paths(hint) {
			if !files.Area(p).Valid() {
				s.candidates = append(s.candidates, s.expand(p), s.index.withPrefix(p))
				fragments = append(fragments, path.Base(p))
			}
		}
	}
	s.candidates = append(s.candidates, rankUploads(s.index.folder(string(files.Input)), fragments)...)
}

// rankUploads groups uploads by top-level file or folder, and sorts the groups: those whose name
// contains a fragment first, then the newest.
func rankUploads(uploads index, fragments []string) []index {
	type group struct {
		files  index
		rank   int
		newest int64
	}
	var groups []group
	for len(uploads) > 0 {
		top, _, inFolder := strings.Cut(uploads[0].Place.Path(), "/")
		g := group{files: uploads[:1], rank: 1}
		if inFolder {
			g.files = uploads.folder("input/" + top)
		}
		if slices.ContainsFunc(fragments, func(f string) bool { return strings.Contains(top, f) }) {
			g.rank = 0
		}
		for _, e := range g.files {
			g.newest = max(g.newest, e.Created)
		}
		groups, uploads = append(groups, g), uploads[len(g.files):]
	}
	slices.SortStableFunc(groups, func(a, b group) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(b.newest, a.newest)) })
	out := make([]index, len(groups))
	for i, g := range groups {
		out[i] = g.files
	}
	return out
}

// infer takes each candidate group that still fits.
func (s *selector) infer() {
	var bytes int64
	for _, group := range s.candidates {
		if len(group) > MaxFiles {
			continue
		}
		group = group.filter(func(e entry) bool { return !s.taken[e.path] })
		if len(s.out.Named)+len(s.out.Inferred)+len(group) > MaxFiles || bytes+group.size() > MaxInferredBytes {
			continue
		}
		bytes += group.size()
		for _, e := range group {
			s.taken[e.path] = true
			s.out.Inferred = append(s.out.Inferred, e.File)
		}
	}
}
