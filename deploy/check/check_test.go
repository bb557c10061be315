package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func wantText(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from:\n%s", want, got)
		}
	}
}

const sampleTests = `package sample

import ("fmt"; "os"; "testing"; "time")

func TestPasses(t *testing.T) { fmt.Println("isolation leaks=0"); t.Run("sub", func(*testing.T) {}) }
func TestOptional(t *testing.T) { t.Log("looking"); t.Skip("optional: needs root") }
func TestSkipsAPart(t *testing.T) { t.Run("part", func(t *testing.T) { t.Skip("no ffmpeg") }) }
func TestFails(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Error("got 1, want 2") }) }
func TestPanics(t *testing.T) { panic("broken") }
func TestWaitsItsTurn(t *testing.T) { t.Parallel() }
func TestCrashes(t *testing.T) { go panic("in a goroutine"); time.Sleep(time.Hour) }
func TestExits(t *testing.T) { fmt.Print("last words"); os.Exit(3) }
func TestHangs(t *testing.T) { time.Sleep(time.Hour) }
`

// The events come from the real go command, so that a change in their format is noticed.
func TestResultsOfGoTest(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0") // reuses the core stage's standard library in the race stage
	root := writeFiles(t, map[string]string{
		"go.mod":                "module sample\n\ngo 1.26\n",
		"sample_test.go":        sampleTests,
		"broken/broken_test.go": "package broken\n\nvar _ = missing\n",
	})
	sample := func(args ...string) func(*job) error {
		return func(j *job) error { return j.in(root).goTest(append([]string{"-count=1", "-run"}, args...), ".") }
	}
	strict := func(pattern string) func(*job) error {
		return func(j *job) error { return errors.Join(sample(pattern)(j), j.report.requireTestsRan()) }
	}
	for _, c := range []struct {
		name   string
		run    func(*job) error
		passes bool
		want   []string
	}{
		{"skips", sample("Passes|Optional|Skips"), true, []string{" tests=2 | isolation leaks=0\n", "not run (1): optional: needs root\n", "not run (1): no ffmpeg\n", " s  TestPasses\n", "\nTests: 2 passed, 0 failed. Stages: 1 passed, 0 failed.\n"}},
		{"optional skip", strict("Passes|Optional"), true, []string{" tests=1 "}},
		{"required skip", strict("Passes|Skips"), false, []string{"because a test was skipped: no ffmpeg"}},
		{"only skips", strict("Optional"), false, []string{"because no test passed"}},
		{"failure", sample("Passes|Fails"), false, []string{"--- FAIL: TestFails/sub (", "got 1, want 2", "--- FAIL: TestFails (", "Tests: 1 passed, 1 failed."}},
		{"panic", sample("Panics"), false, []string{"--- FAIL: TestPanics (", "panic: broken"}},
		{"crash", sample("Waits|Crashes"), false, []string{"--- FAIL: TestCrashes (did not finish)", "panic: in a goroutine"}},
		{"exit", sample("Exits"), false, []string{"--- FAIL: TestExits (did not finish)", "last words"}},
		{"timeout", sample("Hangs", "-timeout=1s"), false, []string{"panic: test timed out"}},
		{"build", func(j *job) error { return j.in(root).goTest(nil, "./broken") }, false, []string{"--- FAIL: build of sample/broken", "undefined: missing"}},
		{"bad flag", func(j *job) error { return j.in(root).goTest([]string{"-p", "many"}, ".") }, false, []string{`invalid value "many"`}},
		{"command", func(j *job) error { return j.with("WHY=unused").command("sh", "-c", `printf "x is $WHY" >&2; exit 4`) }, false, []string{"x is unused\n", "exit status 4"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var out strings.Builder
			cache := t.TempDir()
			err := runStages(&out, cache, []stage{{name: "sample", run: c.run}})
			if (err == nil) != c.passes {
				t.Errorf("got error %v", err)
			}
			wantText(t, out.String(), c.want...)
			if strings.Contains(out.String(), "TestWaitsItsTurn") {
				t.Errorf("a test that had not started is blamed:\n%s", out.String())
			}
			if c.passes {
				wantText(t, out.String(), "ok   sample ", "1 passed, 0 failed")
				return
			}
			path := filepath.Join(cache, "failed-sample.log")
			wantText(t, out.String(), "FAIL sample ", "0 passed, 1 failed", path)
			log, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			wantText(t, string(log), "The whole log\n$ ")
		})
	}
}

func TestDataRaceAfterAPassedTestIsShown(t *testing.T) {
	r := newReport(io.Discard)
	read := r.eventReader()
	read(`{"Action":"output","Package":"p","Test":"TestA","Output":"WARNING: DATA RACE\n"}`)
	read(`{"Action":"output","Package":"p","Test":"TestA","Output":"Write at 0x1 by goroutine 7:\n"}`)
	read(`{"Action":"pass","Package":"p","Test":"TestA"}`)
	read(`{"Action":"fail","Package":"p"}`)
	wantText(t, r.failureExcerpts(), "FAIL p\nWARNING: DATA RACE\nWrite at 0x1")
}

func TestExcerptKeepsWhatExplainsAFailure(t *testing.T) {
	filler := strings.Repeat("filler\n", 200)
	got := excerpt("first\n" + `{"time":"agent log"}` + "\n" + filler + "WARNING: DATA RACE\nRead at 0x1\n" + filler + "last")
	wantText(t, got, "first\n", "...\nWARNING: DATA RACE\nRead at 0x1\n", "last\n")
	if strings.Contains(got, "agent log") || strings.Count(got, "\n") > headLines+crashLines+tailLines+2 {
		t.Errorf("too much is kept:\n%s", got)
	}
	wantText(t, excerpt(filler+"> exec doctor\n    FAIL: testdata/a.txt:3: no match\n"+filler), "> exec doctor\n    FAIL: testdata/a.txt:3")
}

func TestWhatCannotRunIsNotCounted(t *testing.T) {
	var out strings.Builder
	err := runStages(&out, t.TempDir(), []stage{
		{name: "arm64", run: func(*job) error { return fmt.Errorf("%w: needs Linux", errNotRun) }},
		{name: "chaos", run: func(j *job) error { return j.command("echo", "  note: partitions are left out: no nft") }},
	})
	if err != nil {
		t.Error(err)
	}
	wantText(t, out.String(), "not run: needs Linux\n", "not run (1): partitions are left out: no nft\n", "1 passed, 0 failed")
}

func TestTwoStagesRunAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		minutes := map[string]time.Duration{"e2e": 5, "browser": 16, "chaos": 2, "race": 28, "arm64": 10, "lint": 3}
		stages, err := selectStages([]string{"e2e", "browser", "chaos", "race", "arm64", "lint"})
		if err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex
		var got []string
		began := time.Now()
		schedule(stages, func(s stage) {
			mu.Lock()
			got = append(got, fmt.Sprint(s.name, " at ", time.Since(began).Minutes()))
			mu.Unlock()
			time.Sleep(minutes[s.name] * time.Minute)
		})
		slices.Sort(got)
		want := []string{"arm64 at 2", "browser at 5", "chaos at 0", "e2e at 0", "lint at 12", "race at 21"}
		if !slices.Equal(got, want) || time.Since(began) != 49*time.Minute {
			t.Errorf("got %q, ending after %v; want %q, ending after 49m", got, time.Since(began), want)
		}
	})
}

func TestUnknownStageIsRefused(t *testing.T) {
	if _, err := selectStages([]string{"core", "unti"}); err == nil || !strings.Contains(err.Error(), "unti") {
		t.Errorf("got %v", err)
	}
}

func TestFindTagged(t *testing.T) {
	file := func(constraint, name string) string {
		return "//go:build " + constraint + "\n\nfunc TestMain(m *testing.M) {}\nfunc " + name + "(t *testing.T) {}\n"
	}
	root := writeFiles(t, map[string]string{
		"agent/a_test.go":   file("real", "TestA"),
		"roles/x/b_test.go": file("linux && (e2e || real)", "TestB"),
		"roles/c_test.go":   file("!real", "TestNegated"),
		"roles/d_test.go":   file("really", "TestOtherTag"),
		".cache/e_test.go":  file("real", "TestOutside"),
	})
	a, b := taggedTest{"agent", "TestA"}, taggedTest{"roles/x", "TestB"}
	for filter, want := range map[string][]taggedTest{"": {a, b}, "B$": {b}, "A|B": {a, b}, `A\|B`: {a, b}, "Missing": nil, "(": nil} {
		got, err := findTagged(root, "real", filter)
		if !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("filter %q: got %v, %v; want %v", filter, got, err, want)
		}
	}
}

func TestBenchmarkShowsFiguresOrWhyItFailed(t *testing.T) {
	for _, c := range []struct{ script, wantOut, wantErr string }{
		{"echo noise; printf 'bench '; echo a=1", "bench a=1\n", ""},
		{"echo bench a=1; echo broken >&2; exit 1", "bench a=1\n", "broken\nsh: exit status 1"},
		{"echo skipped", "", "skipped\nno line matches ^bench "},
	} {
		var out strings.Builder
		gotErr := ""
		if err := runBenchmark(&out, "^bench ", []string{"sh", "-c", c.script}); err != nil {
			gotErr = err.Error()
		}
		if out.String() != c.wantOut || gotErr != c.wantErr {
			t.Errorf("%s: got %q and error %q", c.script, out.String(), gotErr)
		}
	}
}

func TestMakePassesOnlyUnchanged(t *testing.T) {
	if _, err := os.Stat("../../Makefile"); err != nil { // so that Go's test cache depends on it
		t.Fatal(err)
	}
	commands, err := output("make", "--dry-run", "--directory=../..", "test-real", "ONLY=^(A$|B$)")
	if err != nil {
		t.Fatal(err)
	}
	wantText(t, commands, "ONLY='^(A$|B$)'")
}

func TestChangedFilesSelectTheirPackages(t *testing.T) {
	all := []string{module + "roles/gateway", module + "roles/gateway/live", module + "roles/gpu", module + "ui", repositoryTests}
	files := []string{"roles/gateway/live/hub.go", "ui/desk/js/pages/takes.js", "roles/gpu/deleted/gone.go", "README.md"}
	want := []string{module + "roles/gateway/live", module + "ui", repositoryTests}
	if got := packagesContaining(files, all); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParallelWorkFollowsTheCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for cores, want := range map[int]string{1: "1", 2: "3", 8: "12"} {
		runtime.GOMAXPROCS(cores)
		if got := testsPerStage(); got != want {
			t.Errorf("%d cores: got %s, want %s", cores, got, want)
		}
	}
}

func TestReleaseScriptDownloadsFromItsPublisher(t *testing.T) {
	for repository, want := range map[string]string{"": "", "ann/films": "https://github.com/ann/films/releases/latest/download"} {
		if script, err := releaseScript("../..", repository); err != nil || !strings.Contains(script, "\npublished_at='"+want+"'") {
			t.Errorf("the script for %q lacks the address %q: %v", repository, want, err)
		}
	}
}
