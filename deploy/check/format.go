package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	headLines   = 15
	tailLines   = 25
	crashLines  = 30
	maxExcerpts = 20 // later failures are only named
)

var (
	crashLine     = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE|ThreadSanitizer: |SIG[A-Z]+: )`)
	scriptFailure = regexp.MustCompile(`^ +FAIL: .*\.txt:\d+: `)
	// noise matches the agents' own logs, and the lines that a failure's title replaces.
	noise = regexp.MustCompile(`^ *\{"time":|level=(DEBUG|INFO|WARN|ERROR)|^ *--- FAIL: |^FAIL(\t.*)?\n`)
)

// totals is the end of a stage's result line.
func (r *report) totals() string {
	text := fmt.Sprintf(" cpu=%.0fs", r.cpu.Seconds())
	if r.passed > 0 {
		text += fmt.Sprintf(" tests=%d", r.passed)
	}
	return strings.Join(append([]string{text}, r.figures...), " | ") + "\n"
}

func (r *report) notRun() string {
	var text strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		fmt.Fprintf(&text, "     not run (%d): %s\n", r.skipped[reason], reason)
	}
	return text.String()
}

// failuresInFull groups each failure's output, which the log mixes with that of parallel tests.
func (r *report) failuresInFull() string {
	var text strings.Builder
	for _, f := range r.failures {
		fmt.Fprintf(&text, "##### %s\n%s\n", f.title, f.output)
	}
	return text.String() + "##### The whole log\n"
}

func (r *report) failureExcerpts() string {
	var text strings.Builder
	shown := 0
	for _, f := range r.failures {
		text.WriteString(f.title + "\n")
		if lines := excerpt(f.output); lines != "" && shown < maxExcerpts {
			text.WriteString(lines)
			shown++
		}
	}
	return text.String() + excerpt(r.text.String())
}

// excerpt shortens output to its beginning, its first crash and its end.
func excerpt(output string) string {
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(output)), noise.MatchString)
	end := len(lines)
	// A test script prints the logs of its background commands after the line that failed.
	if at := slices.IndexFunc(lines, scriptFailure.MatchString); at >= 0 {
		end = at + 1
	}
	crash := slices.IndexFunc(lines, crashLine.MatchString)
	keep := func(i int) bool {
		return i < headLines || i >= end-tailLines && i < end || crash >= 0 && i >= crash && i < crash+crashLines
	}
	var text strings.Builder
	for i, line := range lines {
		if keep(i) {
			text.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		} else if keep(i - 1) {
			text.WriteString("     ...\n")
		}
	}
	return text.String()
}
