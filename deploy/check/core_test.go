package main

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The tests are found with Go's parser, so that a mistake in the runner's own search is noticed.
func TestEveryUnitTestIsInTheCoreOrTheRest(t *testing.T) {
	t.Chdir("../..")
	split, err := splitUnitTests(coreSuite())
	if err != nil {
		t.Fatal(err)
	}
	pattern, runnable := regexp.MustCompile(split.pattern), regexp.MustCompile(`^(Test|Fuzz|Example)`)
	system := build.Default
	system.BuildTags = []string{"nodynamic"}
	found := 0
	err = walkSources(".", "_test.go", func(name string, text []byte) {
		dir := path.Dir(name)
		_, err := os.Stat(path.Join(dir, "go.mod"))
		if built, _ := system.MatchFile(path.Split(name)); !built || err == nil || dir == "deploy/test/smoke" || strings.Contains(name, "/testdata/") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			test, ok := declaration.(*ast.FuncDecl)
			if !ok || test.Recv != nil || !runnable.MatchString(test.Name.Name) || test.Name.Name == "TestMain" {
				continue
			}
			found++
			packages := split.rest
			if pattern.MatchString(test.Name.Name) {
				packages = split.core
			}
			if !slices.Contains(packages, module+dir) {
				t.Errorf("no stage runs %s in %s", test.Name, name)
			}
		}
	})
	if err != nil || found == 0 {
		t.Errorf("found %d tests: %v", found, err)
	}
	t.Logf("%d of %d tests are left out of the core, which has the packages %s", split.leftOut, found, split.core)
}

func TestCoreAndRestRunEachTestOnce(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0") // reuses the standard library in the race stage
	file := func(names ...string) string {
		text := "package sample\n\nimport \"testing\"\n"
		for _, name := range names {
			text += "\nfunc Test" + name + `(t *testing.T) { t.Run("TestChosen", func(*testing.T) {}) }`
		}
		return text
	}
	t.Chdir(writeFiles(t, map[string]string{
		"go.mod":                "module " + strings.TrimSuffix(module, "/") + "\n\ngo 1.26\n",
		"whole/a_test.go":       file("Whole"),
		"part/chosen_test.go":   file("Chosen", "Twin"),
		"part/other_test.go":    file("ChosenLater") + "\nfunc FuzzSeeds(f *testing.F) { f.Fuzz(func(*testing.T, int) {}) }",
		"part/tagged_test.go":   "//go:build e2e\n\n" + file("Tagged"),
		"unlisted/twin_test.go": file("Twin", "Unlisted"),
	}))
	list := []string{"whole", "part chosen"}
	for _, c := range []struct {
		run          func(*job, []string) error
		want, ending string
	}{
		{core, "TestChosen TestTwin TestTwin TestWhole", "0 failed.\nThe core suite left out 3 of 7 unit tests. To run them: make test-rest\n"},
		{rest, "FuzzSeeds TestChosenLater TestUnlisted", "Tests: 3 passed"},
	} {
		var out strings.Builder
		var result *report
		if err := runStages(&out, t.TempDir(), []stage{{name: "sample", run: func(j *job) error { result = j.report; return c.run(j, list) }}}); err != nil {
			t.Fatal(out.String())
		}
		var ran []string
		for _, timing := range result.timings {
			ran = append(ran, timing.test)
		}
		slices.Sort(ran)
		if got := strings.Join(ran, " "); got != c.want {
			t.Errorf("ran %s, want %s", got, c.want)
		}
		wantText(t, out.String(), c.ending)
	}
}

func TestCoreEntryMustMatchATest(t *testing.T) {
	tests := []unitTest{{"agent", "swarm", "TestSwarm"}}
	for entry, want := range map[string]string{"agents": `"agents"`, "agent swarm renamed": `"agent/renamed"`} {
		if _, err := coreNames([]string{"agent", entry}, tests); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", entry, err)
		}
	}
}

func TestCIRunsTheCoreAndTheRestOnce(t *testing.T) {
	t.Chdir("../..")
	if _, err := os.Stat("Makefile"); err != nil { // so that Go's test cache depends on it
		t.Fatal(err)
	}
	calls := map[string][]string{"make test-all": {"test-all"}}
	for _, name := range []string{".ci/run", ".github/workflows/ci.yml"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		firstJob, _, _ := strings.Cut(string(text), "plain-go:")
		for _, match := range regexp.MustCompile(`(?m)(?:^|" )make (test[a-z -]*)`).FindAllStringSubmatch(firstJob, -1) {
			calls[name] = append(calls[name], strings.Fields(match[1])...)
		}
		if calls[name] == nil {
			t.Errorf("%s runs no tests", name)
		}
	}
	for name, targets := range calls {
		commands, err := output("make", append([]string{"--dry-run"}, targets...)...)
		if err != nil {
			t.Fatal(err)
		}
		for _, stage := range []string{"core", "smoke", "rest"} {
			if n := len(regexp.MustCompile(`(?m)\./deploy/check( \S+)* `+stage+`( |$)`).FindAllString(commands, -1)); n != 1 {
				t.Errorf("%s runs the %s stage %d times", name, stage, n)
			}
		}
	}
}
