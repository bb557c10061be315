package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A job runs the commands of one stage and sends their output to the stage's report.
type job struct {
	report *report
	cache  string   // folder for logs and temporary binaries
	dir    string   // working folder; empty for the repository's root
	env    []string // added to this process's environment
}

// with returns a job whose commands also have these KEY=VALUE variables.
func (j job) with(env ...string) *job {
	j.env = slices.Concat(j.env, env)
	return &j
}

// in returns a job whose commands run in dir.
func (j job) in(dir string) *job {
	j.dir = dir
	return &j
}

func (j job) command(args ...string) error { return j.execute(args, j.report.addText) }

// goTestCommand shortens linking, which is a large part of every stage: it leaves vet to the lint
// stage, strips the binaries, and lets the Go tools, but not the tests, collect garbage less often.
func goTestCommand(args ...string) []string {
	return append([]string{"go", "test", "-toolexec", "env GOGC=400 GOMEMLIMIT=1GiB", "-vet=off", "-ldflags=-s"}, args...)
}

func (j job) goTest(flags []string, packages ...string) error {
	j.report.expectPackages(len(packages))
	return j.execute(goTestCommand(slices.Concat([]string{"-json"}, flags, packages)...), j.report.eventReader())
}

// taggedTests runs the tests that have a build tag and whose names match filter.
func (j job) taggedTests(tag, filter string, flags ...string) error {
	tests, err := findTagged(".", tag, filter)
	if err != nil {
		return err
	}
	return j.namedTests(tag, tests, flags...)
}

// namedTests selects tests by name, because they share packages and helpers with the tests of
// other tags, which are compiled but not run.
func (j job) namedTests(tag string, tests []taggedTest, flags ...string) error {
	if len(tests) == 0 {
		return nil
	}
	var names, packages []string
	for _, test := range tests {
		names, packages = append(names, test.name), append(packages, "./"+test.dir)
	}
	slices.Sort(names)
	slices.Sort(packages)
	pattern := "^(" + strings.Join(slices.Compact(names), "|") + ")$"
	return j.goTest(append([]string{"-tags", "nodynamic,e2e,browser," + tag, "-count=1", "-run", pattern}, flags...), slices.Compact(packages)...)
}

func (j job) execute(args []string, onStdout func(line string)) error {
	j.report.addCommand(slices.Concat(j.env, args))
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = j.dir
	cmd.Env = append(cmd.Environ(), j.env...)
	stdout, stderr := &lineWriter{onLine: onStdout}, &lineWriter{onLine: j.report.addText}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	err := runCommand(cmd)
	stdout.flush()
	stderr.flush()
	if state := cmd.ProcessState; state != nil {
		j.report.addCPU(state.UserTime() + state.SystemTime())
	}
	return err
}

// runCommand does not wait for a leftover process that still holds the command's output open.
func runCommand(cmd *exec.Cmd) error {
	cmd.WaitDelay = time.Minute
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%s: %w", filepath.Base(cmd.Path), err)
	}
	return nil
}

// output returns a command's standard output.
func output(name string, args ...string) (string, error) {
	var stdout, stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := runCommand(cmd); err != nil {
		return "", fmt.Errorf("%w\n%s", err, stderr.String())
	}
	return stdout.String(), nil
}

// runBenchmark prints the lines of a command's output that match pattern, as they arrive. If the
// command fails or nothing matches, the error has the end of the other output.
func runBenchmark(out io.Writer, pattern string, args []string) error {
	figure, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	var others []string
	var printErr error
	matched := false
	lines := &lineWriter{onLine: func(line string) {
		if figure.MatchString(line) {
			matched = true
			_, printErr = io.WriteString(out, line)
		} else {
			others = append(others[max(0, len(others)-59):], line)
		}
	}}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = lines, lines
	err = runCommand(cmd)
	lines.flush()
	if err == nil && !matched {
		err = fmt.Errorf("no line matches %s", pattern)
	}
	if err != nil {
		return fmt.Errorf("%s%w", strings.Join(others, ""), err)
	}
	return printErr
}

// A lineWriter calls onLine with each complete line, including its newline.
type lineWriter struct {
	onLine  func(string)
	partial []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		w.partial = append(w.partial, line...)
		if bytes.HasSuffix(line, []byte("\n")) {
			w.flush()
		}
	}
	return len(p), nil
}

func (w *lineWriter) flush() {
	if len(w.partial) > 0 {
		w.onLine(strings.TrimSuffix(string(w.partial), "\n") + "\n")
		w.partial = w.partial[:0]
	}
}
