package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/ahelme/comfyume/"

var (
	testFunction    = regexp.MustCompile(`(?m)^func (Test\w*)\(\w+ \*testing\.T\)`)
	startsGoroutine = regexp.MustCompile(`(?m)(^|[{;])[ \t]*go |\.Go\(|AfterFunc|Parallel\(|"net/http/httptest"`)
)

func sourceFolders() []string { return []string{"agent", "cluster", "deploy", "roles", "ui"} }

// walkSources calls visit with the path and text of each source file whose name ends in suffix.
func walkSources(root, suffix string, visit func(name string, text []byte)) error {
	tree := os.DirFS(root)
	return fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && !slices.Contains(sourceFolders(), top):
			return fs.SkipDir
		case entry.IsDir() || !strings.HasSuffix(name, suffix):
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		visit(name, text)
		return err
	})
}

type taggedTest struct{ dir, name string }

// findTagged lists the tests in files whose build constraint names tag. filter is a regular
// expression for their names, in which grep's \| also separates alternatives.
func findTagged(root, tag, filter string) ([]taggedTest, error) {
	wanted, err := regexp.Compile(strings.ReplaceAll(filter, `\|`, "|"))
	if err != nil {
		return nil, err
	}
	hasTag := regexp.MustCompile(`(?m)^//go:build (.*[ (])?` + tag + `([ )]|$)`)
	var tests []taggedTest
	err = walkSources(root, "_test.go", func(name string, text []byte) {
		if !hasTag.Match(text) {
			return
		}
		for _, match := range testFunction.FindAllSubmatch(text, -1) {
			if wanted.Match(match[1]) {
				tests = append(tests, taggedTest{dir: path.Dir(name), name: string(match[1])})
			}
		}
	})
	if err == nil && len(tests) == 0 {
		err = fmt.Errorf("no test with the tag %s has %q in its name", tag, filter)
	}
	return tests, err
}

// goList returns the fields of each line that `go list` prints.
func goList(args ...string) ([][]string, error) {
	text, err := output("go", append([]string{"list"}, args...)...)
	var rows [][]string
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 0 {
			rows = append(rows, fields)
		}
	}
	return rows, err
}

// unitPackages lists the packages with untagged tests, in the order to test them.
func unitPackages() ([]string, error) {
	rows, err := goList("-test", "-f", `{{if eq .Name "main"}}{{.ImportPath}} {{join .Deps " "}}{{end}}`, "./...")
	imports := map[string][]string{}
	for _, row := range rows {
		if name, isTest := strings.CutSuffix(row[0], ".test"); isTest && name != module+"deploy/test/smoke" {
			imports[name] = row[1:]
		}
	}
	return inTestOrder(imports), err
}

// inTestOrder takes everything that each package's tests link. Those without a network stack come
// first, because they compile and finish in seconds. The slowest are next, so that none is left
// running alone at the end.
func inTestOrder(imports map[string][]string) []string {
	slowest := []string{"roles/gateway", "agent", "roles/gpu", "roles/backup", "cluster/tailnet"}
	rank := func(name string) int {
		if !slices.Contains(imports[name], "net/http") {
			return -1
		}
		if i := slices.Index(slowest, strings.TrimPrefix(name, module)); i >= 0 {
			return i
		}
		return len(slowest)
	}
	return slices.SortedFunc(maps.Keys(imports), func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b)) })
}

// concurrentPackages leaves out the unit packages that can have no race, because neither they,
// their tests, nor any package of ours that they link can start a goroutine.
func concurrentPackages() ([]string, error) {
	concurrent := map[string]bool{}
	err := walkSources(".", ".go", func(name string, text []byte) {
		if startsGoroutine.Match(text) {
			concurrent[module+path.Dir(name)] = true
		}
	})
	if err != nil {
		return nil, err
	}
	all, err := unitPackages()
	if err != nil {
		return nil, err
	}
	rows, err := goList(append([]string{"-test", "-f", `{{if eq .Name "main"}}{{.ImportPath}} {{join .Deps " "}}{{end}}`}, all...)...)
	var packages []string
	for _, row := range rows {
		name, isTest := strings.CutSuffix(row[0], ".test")
		if isTest && (concurrent[name] || slices.ContainsFunc(row, func(dependency string) bool { return concurrent[dependency] })) {
			packages = append(packages, name)
		}
	}
	return packages, err
}
