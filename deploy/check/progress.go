package main

import (
	"fmt"
	"strings"
	"time"
)

// progressInterval is the time between a stage's progress lines. They are whole lines, so that they
// read the same in a terminal and in a log.
const progressInterval = 20 * time.Second

// A progress counts what a stage's go test commands have done so far.
type progress struct {
	packages, donePackages int
	running                map[testID]time.Time // top-level tests, by when they started
	failed                 []string
}

type testID struct{ pkg, name string }

func (p *progress) addEvent(e event) {
	id := testID{e.Package, e.Test}
	ended := e.Action == "pass" || e.Action == "skip" || e.Action == "fail"
	switch {
	case strings.Contains(e.Test, "/"):
	case e.Action == "build-fail":
		p.failed = append(p.failed, "build of "+strings.TrimPrefix(e.ImportPath, module))
	case e.Test == "" && ended:
		p.donePackages++
		for other := range p.running { // A crash leaves tests without a result.
			if other.pkg == e.Package {
				delete(p.running, other)
			}
		}
	case e.Action == "run" || e.Action == "cont":
		p.running[id] = time.Now()
	case ended || e.Action == "pause":
		delete(p.running, id)
		if e.Action == "fail" {
			p.failed = append(p.failed, e.Test)
		}
	}
}

// oldest returns the name of the test that has run for longest, or "".
func (p *progress) oldest() string {
	name, since := "", time.Now().Add(time.Second)
	for id, started := range p.running {
		if started.Before(since) {
			name, since = id.name, started
		}
	}
	return name
}

// expectPackages adds to the number of packages that the stage will test.
func (r *report) expectPackages(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.packages += n
}

// status describes a running stage.
func (r *report) status() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := &r.progress
	if p.packages == 0 {
		return "running"
	}
	text := fmt.Sprintf("%d of %d packages done, %d tests passed", p.donePackages, p.packages, r.passed)
	if len(p.failed) > 0 {
		text += fmt.Sprintf(", %d FAILED (first %s)", len(p.failed), p.failed[0])
	}
	if name := p.oldest(); name != "" {
		return text + "; running " + name
	}
	return text + "; compiling"
}

// showProgress prints a stage's status at intervals, until the returned function is called.
func showProgress(name string, r *report, show func(text string)) (stop func()) {
	began := time.Now()
	stopping, stopped := make(chan struct{}), make(chan struct{}) // closed by stop, and by the goroutine
	go func() {
		defer close(stopped)
		ticker := time.NewTicker(progressInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				show(fmt.Sprintf("...  %s %s: %s\n", name, time.Since(began).Round(time.Second), r.status()))
			case <-stopping:
				return
			}
		}
	}()
	return func() {
		close(stopping)
		<-stopped
	}
}
