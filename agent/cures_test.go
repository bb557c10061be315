package agent_test

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

// typed is a command in a text for people.
var typed = regexp.MustCompile(`comfyume-agent (--|(status|submit|connect|queue|job|class|errors|node|worker|model|disk|backup|import|raft|user|config|unit|version|run|doctor|rehearse|comfyui|pack|cost|timetable|notify)\b)|\b(node|raft|worker|user|backup|queue|job) (ls|show|forget|leave|drain|invite|promote|recover|salvage|transfer|log|release|add|disable|passwd|init|run|drill|verify|restore|status|quota|resume|pause)\b`)

// advises is the name of a field or function that holds advice.
var advises = regexp.MustCompile(`^cure|Cure`)

// elsewhere are the files where a command may stand outside the registry, and why.
func elsewhere() map[string]string {
	return map[string]string{
		"agent/config/settings.go":         "help of settings: TestCommandsOfTheGuides reads it",
		"agent/config/service/unit.go":     "comments of a file",
		"agent/importv1/env.go":            "comments of a file",
		"agent/backups/verbs.go":           "comments of a file",
		"cluster/state/members.go":         "builds of level 4 keep these words: see before5.go",
		"cluster/state/before5.go":         "the wording that builds of level 4 store",
		"agent/comfyume-agent/examples.go": "examples in help: TestExamplesParse parses them",
	}
}

// Advice stands in cluster/cure, where a test types what it says.
func TestAdviceStandsInTheRegistry(t *testing.T) {
	race.SkipSlow(t)
	used := map[string]bool{}
	for path, f := range sources(t) {
		if strings.HasPrefix(path, "cluster/cure/") {
			continue
		}
		tags := map[ast.Node]bool{}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.Field:
				if n.Tag != nil {
					tags[n.Tag] = true // help of the command line
				}
			case *ast.BasicLit:
				text, err := strconv.Unquote(n.Value)
				if n.Kind != token.STRING || err != nil || tags[n] || !typed.MatchString(text) {
					return true
				}
				if elsewhere()[path] == "" {
					t.Errorf("%s has a command that is not in cluster/cure: %q", path, text)
				}
				used[path] = true
			case *ast.KeyValueExpr:
				if key, ok := n.Key.(*ast.Ident); ok && advises.MatchString(key.Name) {
					free(t, path, n.Value)
				}
			case *ast.AssignStmt:
				for i, to := range n.Lhs {
					if sel, ok := to.(*ast.SelectorExpr); ok && sel.Sel.Name == "Cure" && i < len(n.Rhs) {
						free(t, path, n.Rhs[i])
					}
				}
			case *ast.FuncDecl:
				if advises.MatchString(n.Name.Name) && n.Body != nil {
					ast.Inspect(n.Body, func(m ast.Node) bool {
						if r, ok := m.(*ast.ReturnStmt); ok && len(r.Results) == 1 {
							free(t, path, r.Results[0])
						}
						return true
					})
				}
			}
			return true
		})
	}
	for path := range elsewhere() {
		if !used[path] {
			t.Errorf("%s has no command any more: take it out of the exceptions", path)
		}
	}
}

// free finds advice that was written where it is given.
func free(t *testing.T, path string, value ast.Expr) {
	t.Helper()
	if _, isMap := value.(*ast.CompositeLit); isMap {
		return // keys are no advice, and its values are looked at by themselves
	}
	ast.Inspect(value, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING && len(lit.Value) > len(`"FOLDER"`) {
			t.Errorf("%s gives advice that is not in cluster/cure: %s", path, lit.Value)
		}
		_, index := n.(*ast.IndexExpr)
		return !index
	})
}

// sources are the parsed files of the product, by path: not its tests, nor what drives
// it from outside.
func sources(t *testing.T) map[string]*ast.File {
	t.Helper()
	out := map[string]*ast.File{}
	files := token.NewFileSet()
	parse := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		out[strings.TrimPrefix(filepath.ToSlash(path), "../")], err = parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		return err
	}
	var err error
	for _, top := range []string{"agent", "cluster", "roles", "ui"} { // Listing the root would defeat Go's test cache.
		err = errors.Join(err, filepath.WalkDir(filepath.Join("..", top), parse))
	}
	if err != nil || len(out) < 200 {
		t.Fatalf("%d files were read: %v", len(out), err)
	}
	return out
}

// What the dashboard advises stands in the registry too.
func TestPagesAdviseWhatIsInTheRegistry(t *testing.T) {
	raw, err := os.ReadFile("../cluster/cure/cures.go")
	if err != nil {
		t.Fatal(err)
	}
	known := strings.ReplaceAll(string(raw), "%s", "*")
	command := regexp.MustCompile("comfyume-agent [^.,;:)`\"<]*[^.,;:)`\"< ]")
	names := regexp.MustCompile(`\$\{[^}]+\}|\b[A-Z]+\b`)
	n := 0
	read := 0
	err = filepath.WalkDir("../ui/assets", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		page, err := os.ReadFile(path)
		read++
		for _, said := range command.FindAllString(string(page), -1) {
			if n++; !strings.Contains(known, "`"+said+"`") && !strings.Contains(known, "`"+names.ReplaceAllString(said, "*")+"`") {
				t.Errorf("%s advises %q, which is not in cluster/cure", path, said)
			}
		}
		return err
	})
	if err != nil || read < 40 {
		t.Fatalf("%d files of the page were read: %v", read, err)
	}
	if n < 1 {
		t.Errorf("only %d commands were found on the pages", n)
	}
}
