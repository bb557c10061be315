package agent_test

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The house: how large a room may be, and that its map names all that is in it.
const (
	mostLines = 1510 // of a package, without tests
	mostFiles = 5    // with methods of one type
)

// large are the packages over mostLines, with how many they may have and why. They may
// shrink; who needs more room makes a package.
func large() map[string]struct {
	lines int
	why   string
} {
	return map[string]struct {
		lines int
		why   string
	}{
		"agent":                {1850, "the wiring of everything"},
		"agent/node":           {2050, "one node among others: who is asked, who is believed and what is shown hang together"},
		"agent/admin":          {1650, "each route of the node's site with its handler"},
		"agent/comfyume-agent": {2970, "the command line: one noun a file"},
		"agent/chaos":          {2800, "faults, one kind a file"},
		"cluster/consensus":    {2900, "raft and its store: apart they would promise nothing"},
		"cluster/gossip":       {1800, "memberlist and what it lacks"},
		"cluster/jobs":         {2500, "one table"},
		"cluster/peer":         {2600, "streams, what workers ask, and links are read together"},
		"cluster/state":        {2330, "the tables as one state: each new table brings its rows of the registry"},
		"cluster/tailnet":      {2400, "three networks with the same promises"},
		"roles/backup":         {2100, "the format of backups and its three places"},
		"roles/gpu":            {2500, "one job from its assignment to its end"},
		"roles/sketch":         {2100, "a whole small ComfyUI"},
	}
}

// wide are the types with methods in more than mostFiles files, and why.
func wide() map[string]string {
	return map[string]string{
		"agent.Agent":                 "the wiring: each part of a node with its file (#13)",
		"agent/admin.API":             "what commands may ask, a subject a file",
		"agent/dashboard.Core":        "one page, a part of it a file",
		"agent/gpus.Fleet":            "one machine's ComfyUIs, a duty a file",
		"agent/node.Core":             "the table's side of a node, a duty a file",
		"agent/node.Node":             "a node among others, a duty a file",
		"agent/chaos.unit":            "a scenario a file",
		"cluster/blob.Dir":            "one folder; each promise about it a file",
		"cluster/classroom.Table":     "one table, a subject a file",
		"cluster/files.Table":         "one table; commands, reading, bounds and its forms are files",
		"cluster/jobs.Table":          "likewise",
		"cluster/state.Machine":       "all tables as one state, a duty a file",
		"roles/gateway/signin.SignIn": "passwords, and each kind of pass a file",
		"roles/gpu.attempt":           "one job, a phase a file",
		"roles/gpu.Worker":            "one ComfyUI, a duty a file",
		"roles/gpu/comfyui.Process":   "a process, with a file for each system",
		"roles/queue.Scheduler":       "one lock over claims, leases and workers, a duty a file",
	}
}

// fileName is a Go file in a package's comment; one with a slash is another package's.
var fileName = regexp.MustCompile(`[\w./-]+\.go\b`)

// room is a package as its files are.
type room struct {
	path    string
	lines   int
	files   []string
	words   string                     // its package comments
	methods map[string]map[string]bool // files by receiver
}

func rooms(t *testing.T) (out []room) {
	t.Helper()
	for _, p := range packages(t) {
		r := room{path: strings.TrimPrefix(p.ImportPath, module), methods: map[string]map[string]bool{}}
		all, err := filepath.Glob(filepath.Join("..", r.path, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range all {
			if !strings.HasSuffix(path, "_test.go") {
				r.read(t, path)
			}
		}
		out = append(out, r)
	}
	return out
}

func (r *room) read(t *testing.T, path string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := parser.ParseFile(token.NewFileSet(), path, raw, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	r.lines += bytes.Count(raw, []byte("\n"))
	r.files = append(r.files, filepath.Base(path))
	if f.Doc != nil {
		r.words += f.Doc.Text()
	}
	for _, d := range f.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok || fn.Recv == nil {
			continue
		}
		on := fn.Recv.List[0].Type
		if star, ok := on.(*ast.StarExpr); ok {
			on = star.X
		}
		if id, ok := on.(*ast.Ident); ok {
			if r.methods[id.Name] == nil {
				r.methods[id.Name] = map[string]bool{}
			}
			r.methods[id.Name][filepath.Base(path)] = true
		}
	}
}

// TestHouse: no package and no type grows into an attic, and whoever looks for something
// finds its file in the package's map.
func TestHouse(t *testing.T) {
	all, big, broad := rooms(t), large(), wide()
	most := slices.MaxFunc(all, func(a, b room) int { return a.lines - b.lines })
	fmt.Printf("house packages=%d largest=%s lines=%d\n", len(all), most.path, most.lines)
	for _, r := range all {
		switch allowed, named := big[r.path]; {
		case named && r.lines <= mostLines:
			t.Errorf("%s has %d lines: take it out of the exceptions", r.path, r.lines)
		case named && r.lines > allowed.lines:
			t.Errorf("%s has %d lines and may have %d: make a package of something", r.path, r.lines, allowed.lines)
		case !named && r.lines > mostLines:
			t.Errorf("%s has %d lines: make a package of something, or say why it may", r.path, r.lines)
		}
		for name, files := range r.methods {
			of := r.path + "." + name
			if why := broad[of]; (why == "") == (len(files) > mostFiles) {
				t.Errorf("%s has methods in %d files; its exception is %q", of, len(files), why)
			}
		}
		named := fileName.FindAllString(r.words, -1)
		for _, f := range r.files {
			if f != "doc.go" && len(r.files) > 1 && !slices.Contains(named, f) {
				t.Errorf("the map of %s does not name %s", r.path, f)
			}
		}
		for _, f := range named {
			if !strings.Contains(f, "/") && !slices.Contains(r.files, f) {
				t.Errorf("the map of %s names %s, which is not there", r.path, f)
			}
		}
	}
}
