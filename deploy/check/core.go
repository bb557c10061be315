package main

import (
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// coreSuite lists the tests of `make test`. Each entry is a package, followed by some of its test files
// (without _test.go) unless all are wanted. Add sparingly: every package must be compiled and linked.
func coreSuite() []string {
	return []string{
		// The queue and its replication
		"cluster/jobs",
		"cluster/policy",
		"cluster/state",
		"cluster/consensus",
		"roles/queue",
		"agent swarm takeover outage paid",
		// Isolation between participants
		"roles/gateway isolation ownership plantedkeys live_secrets sharing",
		"roles/gpu/internal/workspace job plan private",
		// Sign-in
		"roles/gateway/signin",
		"roles/gateway login session",
		// Running a job
		"roles/gateway prompt jobs submission live_job",
		"roles/gpu sketch script finish",
		// Drafts, their full renders and the prompt bar
		"roles/internal/stages",
		"roles/gateway/internal/films/drafts",
		"roles/gateway newtake_drafts takeversions",
		"ui bar",
		// Spending
		"roles/gateway paid",
		"roles/gateway/internal/base/paidnodes",
		"agent/operator/internal/spending",
		"agent/operator/verda",
		"agent/operator/internal/capacity advice budget defaults_simulation funds limits leftover renting",
		// Backups
		"roles/backup",
		"agent/backups",
		"agent/internal/salvage",
		// Upgrades
		"agent/internal/upgrade",
	}
}

// A unitTest is a top-level function that `go test` runs without a build tag. Its file has no _test.go.
type unitTest struct{ dir, file, name string }

var unitFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)[^(\s]*)\(`)

// findUnitTests lists the tests in the packages' files that are built on this system.
func findUnitTests(packages []string) ([]unitTest, error) {
	rows, err := goList(append([]string{"-find", "-f", `{{.ImportPath}} {{join .TestGoFiles " "}} {{join .XTestGoFiles " "}}`}, packages...)...)
	if err != nil {
		return nil, err
	}
	var tests []unitTest
	for _, row := range rows {
		dir := strings.TrimPrefix(row[0], module)
		for _, file := range row[1:] {
			text, err := os.ReadFile(path.Join(dir, file))
			if err != nil {
				return nil, err
			}
			for _, match := range unitFunction.FindAllStringSubmatch(string(text), -1) {
				if match[1] != "TestMain" {
					tests = append(tests, unitTest{dir, strings.TrimSuffix(file, "_test.go"), match[1]})
				}
			}
		}
	}
	return tests, nil
}

// coreNames returns the names of the tests that a list selects. Every package and file must have some.
func coreNames(list []string, tests []unitTest) (map[string]bool, error) {
	names := map[string]bool{}
	for _, entry := range list {
		dir, files, _ := strings.Cut(entry, " ")
		for file := range strings.SplitSeq(files, " ") {
			found := false
			for _, test := range tests {
				if test.dir == dir && (file == "" || test.file == file) {
					names[test.name], found = true, true
				}
			}
			if !found {
				return nil, fmt.Errorf("%q matches no test; correct the list in deploy/check/core.go", path.Join(dir, file))
			}
		}
	}
	return names, nil
}

// A unitSplit divides the unit tests by one pattern, which the core stage runs and the rest stage skips.
// A test that has the same name as a core test is therefore in the core too.
type unitSplit struct {
	pattern        string
	core, rest     []string // packages, in the order to test them; some are in both
	leftOut, total int      // tests
}

func splitUnitTests(list []string) (unitSplit, error) {
	packages, err := unitPackages()
	if err != nil {
		return unitSplit{}, err
	}
	tests, err := findUnitTests(packages)
	if err != nil {
		return unitSplit{}, err
	}
	names, err := coreNames(list, tests)
	if err != nil {
		return unitSplit{}, err
	}
	split := unitSplit{pattern: "^(" + strings.Join(slices.Sorted(maps.Keys(names)), "|") + ")$", total: len(tests)}
	hasCore, hasRest := map[string]bool{}, map[string]bool{}
	for _, test := range tests {
		if names[test.name] {
			hasCore[module+test.dir] = true
		} else {
			hasRest[module+test.dir] = true
			split.leftOut++
		}
	}
	for _, name := range packages {
		if hasCore[name] {
			split.core = append(split.core, name)
		}
		if hasRest[name] || !hasCore[name] {
			split.rest = append(split.rest, name)
		}
	}
	return split, nil
}

func core(j *job, list []string) error {
	split, err := splitUnitTests(list)
	if err != nil {
		return err
	}
	j.report.closing = fmt.Sprintf("The core suite left out %d of %d unit tests. To run them: make test-rest\n", split.leftOut, split.total) +
		"To run the process and browser tests too: make test-all\n"
	return unitTests(j.with(quick), split.core, "-run", split.pattern)
}

func rest(j *job, list []string) error {
	split, err := splitUnitTests(list)
	if err != nil {
		return err
	}
	return unitTests(j.with(quick), split.rest, "-skip", split.pattern)
}
