package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// errNotRun marks a stage that cannot run on this machine. It neither passes nor fails.
var errNotRun = errors.New("not run")

// testsPerStage returns the one limit on parallel work, as the value of a go test flag: packages for
// unit tests, and tests for those that start processes. Tests spend much of their time waiting, so
// each core gets three, and the two stages that run together share them. GOMAXPROCS sets the cores.
func testsPerStage() string { return strconv.Itoa(3 * runtime.GOMAXPROCS(0) / 2) }

// schedule calls run for two stages at a time, because no stage keeps two cores busy by itself.
// One worker runs the serial stages first; both then take the other stages from a queue.
func schedule(stages []stage, run func(stage)) {
	var serial []stage
	queue := make(chan stage, len(stages))
	for _, s := range stages {
		if s.serial {
			serial = append(serial, s)
		} else {
			queue <- s
		}
	}
	close(queue)
	drain := func() {
		for s := range queue {
			run(s)
		}
	}
	var second sync.WaitGroup
	second.Go(drain)
	for _, s := range serial {
		run(s)
	}
	drain()
	second.Wait()
}

// together runs two functions at the same time.
func together(first, second func() error) error {
	result := make(chan error)
	go func() { result <- first() }()
	return errors.Join(second(), <-result)
}

// runStages prints each stage's progress and result, then a summary. Logs are written to cache.
func runStages(out io.Writer, cache string, stages []stage) error {
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return err
	}
	var (
		mu                       sync.Mutex
		passed, failed           int // stages
		passedTests, failedTests int
		timings                  []timing
		closing                  string
		printErr                 error
	)
	show := func(text string) {
		mu.Lock()
		defer mu.Unlock()
		_, err := io.WriteString(out, text)
		printErr = errors.Join(printErr, err)
	}
	schedule(stages, func(s stage) {
		text, result, err := runStage(cache, s, show)
		show(text)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			passed++
		} else if !errors.Is(err, errNotRun) {
			failed++
		}
		timings = append(timings, result.timings...)
		passedTests += result.passed
		failedTests += result.failed
		closing += result.closing
	})
	_, err := fmt.Fprintf(out, "%sTests: %d passed, %d failed. Stages: %d passed, %d failed.\n%s", slowest(timings), passedTests, failedTests, passed, failed, closing)
	if failed > 0 {
		return errors.New("some stages failed")
	}
	return errors.Join(printErr, err)
}

// runStage returns the text to print for a stage, its report, and why it failed.
func runStage(cache string, s stage, show func(text string)) (string, *report, error) {
	logPath := filepath.Join(cache, "stage-"+s.name+".log")
	log, err := os.Create(logPath)
	if err != nil {
		return fmt.Sprintf("FAIL %s: %v\n", s.name, err), &report{}, err
	}
	r := newReport(log)
	began := time.Now()
	show("...  " + s.name + ": started\n")
	stop := showProgress(s.name, r, show)
	err = s.run(&job{report: r, cache: cache})
	stop()
	err = errors.Join(err, r.logErr, log.Close())
	title := fmt.Sprintf("%s %.0fs", s.name, time.Since(began).Seconds())
	switch {
	case errors.Is(err, errNotRun):
		return fmt.Sprintf("     %v\n", err), r, err
	case err == nil:
		return "ok   " + title + r.totals() + r.notRun(), r, nil
	}
	// The copy survives the next run of the stage, which may pass.
	failedPath := filepath.Join(cache, "failed-"+s.name+".log")
	whole, readErr := os.ReadFile(logPath)
	err = errors.Join(err, readErr, os.WriteFile(failedPath, append([]byte(r.failuresInFull()), whole...), 0o644))
	return fmt.Sprintf("FAIL %s%s%s%s%v\n     full log: %s\n", title, r.totals(), r.notRun(), r.failureExcerpts(), err, failedPath), r, err
}

func slowest(timings []timing) string {
	if len(timings) == 0 {
		return ""
	}
	slices.SortStableFunc(timings, func(a, b timing) int { return cmp.Compare(b.seconds, a.seconds) })
	var text strings.Builder
	text.WriteString("the slowest tests:\n")
	for _, t := range timings[:min(10, len(timings))] {
		fmt.Fprintf(&text, "     %.2f s  %s\n", t.seconds, t.test)
	}
	return text.String()
}
