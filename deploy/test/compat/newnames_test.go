//go:build compat

package compat

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// unreleasedFile lists the exported names that no release has yet, one on each line.
const unreleasedFile = "testdata/unreleased-names.txt"

const updateCommand = "go test -tags nodynamic,compat -run TestNewExportedNames ./deploy/test/compat -update-names"

var updateNames = flag.Bool("update-names", false, "rewrite "+unreleasedFile)

// TestNewExportedNames fails on an exported name that is neither released nor listed, because the next
// release would have to keep it.
func TestNewExportedNames(t *testing.T) {
	t.Parallel()
	unreleased := exports(need(t, currentSource))
	// Entries with a space describe a name's JSON tag or value.
	maps.DeleteFunc(unreleased, func(name, _ string) bool { return strings.Contains(name, " ") })
	for _, r := range releases {
		for name := range exports(need(t, r.source)) {
			delete(unreleased, name)
		}
	}
	names := slices.Sorted(maps.Keys(unreleased))
	if *updateNames {
		must(t, os.WriteFile(unreleasedFile, []byte(strings.Join(names, "\n")+"\n"), 0o644))
	}
	raw, err := os.ReadFile(unreleasedFile)
	must(t, err)
	listed := strings.Fields(string(raw))
	if added := without(names, listed); len(added) > 0 {
		t.Errorf("new exported Go names outside internal/:\n\t%s\n"+
			"Once released, a name can never be removed or changed. Unexport it, or move it to an internal package.\n"+
			"If it must be public, add it to deploy/test/compat/%s, or run:\n\t%s", strings.Join(added, "\n\t"), unreleasedFile, updateCommand)
	}
	if stale := without(listed, names); len(stale) > 0 {
		t.Errorf("%s lists names that were removed or have been released:\n\t%s\nDelete those lines, or run:\n\t%s",
			unreleasedFile, strings.Join(stale, "\n\t"), updateCommand)
	}
}

// without returns the names that are not among the others.
func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
