package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

var (
	// figureLine matches the measurements that are shown beside a stage's result.
	figureLine = regexp.MustCompile(`(?m)^(kill9|compat|browser|dist|conformance|chaos|bite|isolation|trust|clients|doctor|rehearsal|packs|idle|notify|cost|class|facts|footage|export|systemd|attack[a-z_]*) .*`)
	// omittedFault matches the chaos program's note about faults that this machine cannot inject.
	omittedFault = regexp.MustCompile(`^  note: (.*left out: .*)`)
	testMessage  = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: (.*)`)
)

// An event is one line of `go test -json`; `go doc test2json` describes it.
type event struct {
	Action     string
	Package    string
	Test       string // empty for an event of the whole package
	Output     string
	Elapsed    float64
	ImportPath string // set instead of Package on the compiler's events
}

type timing struct {
	test    string
	seconds float64
}

type failure struct{ title, output string }

// A report collects the results of one stage, whose commands may run at the same time.
// Read it only after they have ended.
type report struct {
	mu       sync.Mutex
	log      io.Writer
	logErr   error
	cpu      time.Duration
	passed   int            // top-level tests
	failed   int            // likewise
	skipped  map[string]int // tests and subtests, by reason
	figures  []string
	timings  []timing
	failures []failure
	progress progress
	text     strings.Builder // output that is not from a test
	closing  string          // lines to print after the summary of all stages; set by the stage's own goroutine
}

func newReport(log io.Writer) *report {
	return &report{log: log, skipped: map[string]int{}, progress: progress{running: map[testID]time.Time{}}}
}

func (r *report) writeLog(text string) {
	if _, err := io.WriteString(r.log, text); err != nil {
		r.logErr = err
	}
}

func (r *report) addCommand(words []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeLog("$ " + strings.Join(words, " ") + "\n")
}

func (r *report) addCPU(used time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cpu += used
}

// addText records a line that is not a test event.
func (r *report) addText(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeLog(line)
	r.text.WriteString(line)
	r.figures = append(r.figures, figureLine.FindAllString(line, -1)...)
	if match := omittedFault.FindStringSubmatch(line); match != nil {
		r.skipped[match[1]]++
	}
}

// eventReader returns the function that records each line of one `go test -json` command.
func (r *report) eventReader() func(line string) {
	packages := map[string]runningTests{}
	return func(line string) {
		var e event
		if json.Unmarshal([]byte(line), &e) != nil || e.Action == "" {
			r.addText(line)
			return
		}
		name := cmp.Or(e.Package, e.ImportPath)
		if packages[name] == nil {
			packages[name] = runningTests{}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.addEvent(e, packages[name])
	}
}

// runningTests holds the tests of one package that have not ended. The name "" is the package itself.
type runningTests map[string]*runningTest

type runningTest struct {
	output strings.Builder
	paused bool
}

func (tests runningTests) get(name string) *runningTest {
	if tests[name] == nil {
		tests[name] = &runningTest{}
	}
	return tests[name]
}

func (r *report) addEvent(e event, tests runningTests) {
	r.progress.addEvent(e)
	test := tests.get(e.Test)
	switch e.Action {
	case "output", "build-output":
		r.writeLog(e.Output)
		if !strings.HasPrefix(e.Output, "=== ") {
			test.output.WriteString(e.Output)
		}
	case "pause", "cont":
		test.paused = e.Action == "pause"
	case "build-fail":
		r.failures = append(r.failures, failure{"--- FAIL: build of " + e.ImportPath, test.output.String()})
		test.output.Reset()
	case "pass", "skip", "fail":
		delete(tests, e.Test)
		output := test.output.String()
		r.figures = append(r.figures, figureLine.FindAllString(output, -1)...)
		if e.Test != "" {
			r.endTest(e, output, tests)
		} else if e.Action == "fail" {
			r.failPackage(e, output, tests)
		}
	}
}

func (r *report) endTest(e event, output string, tests runningTests) {
	topLevel := !strings.Contains(e.Test, "/")
	if topLevel && e.Action != "skip" {
		r.timings = append(r.timings, timing{e.Test, e.Elapsed})
	}
	switch {
	case e.Action == "fail":
		if topLevel {
			r.failed++
		}
		r.failures = append(r.failures, failure{fmt.Sprintf("--- FAIL: %s (%.2fs) in %s", e.Test, e.Elapsed, strings.TrimPrefix(e.Package, module)), output})
		return
	case e.Action == "skip":
		reason := e.Test
		if messages := testMessage.FindAllStringSubmatch(output, -1); messages != nil {
			reason = cmp.Or(messages[len(messages)-1][1], reason)
		}
		r.skipped[reason]++
	case topLevel:
		r.passed++
	}
	// A crash is attributed to whichever test printed last, which may have passed.
	if at := crashLine.FindStringIndex(output); at != nil {
		tests.get("").output.WriteString(output[at[0]:])
	}
}

// failPackage also reports the tests that a crash or a timeout left without a result.
func (r *report) failPackage(e event, output string, tests runningTests) {
	name := strings.TrimPrefix(e.Package, module)
	for _, test := range slices.Sorted(maps.Keys(tests)) {
		if text := tests[test].output.String(); !tests[test].paused || crashLine.MatchString(text) {
			r.failures = append(r.failures, failure{fmt.Sprintf("--- FAIL: %s (did not finish) in %s", test, name), text})
		}
	}
	r.failures = append(r.failures, failure{"FAIL " + name, output})
}

// requireTestsRan fails unless some test passed and the reason of every skip begins with "optional:".
func (r *report) requireTestsRan() error {
	var problems []error
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		if !strings.HasPrefix(reason, "optional: ") {
			problems = append(problems, fmt.Errorf("FAIL, because a test was skipped: %s", reason))
		}
	}
	if r.passed == 0 {
		problems = append(problems, errors.New("FAIL, because no test passed"))
	}
	return errors.Join(problems...)
}
