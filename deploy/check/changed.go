package main

import (
	"path"
	"slices"
	"strings"
)

// repositoryTests checks the documents and imports, so any change can affect it.
const repositoryTests = module + "deploy/test/repository"

// changedFiles lists the files that differ from a commit, including uncommitted and untracked ones.
func changedFiles(base string) ([]string, error) {
	tracked, err := output("git", "diff", "--name-only", "--no-renames", "-z", base, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := output("git", "ls-files", "--others", "--exclude-standard", "-z")
	return strings.FieldsFunc(tracked+untracked, func(r rune) bool { return r == 0 }), err
}

// packagesContaining returns the packages that hold the files, in the order of all. A page or test
// data file belongs to the nearest package above it.
func packagesContaining(files, all []string) []string {
	found := map[string]bool{repositoryTests: true}
	for _, file := range files {
		dir := path.Dir(file)
		for dir != "." && path.Ext(file) != ".go" && !slices.Contains(all, module+dir) {
			dir = path.Dir(dir)
		}
		found[module+dir] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return !found[name] })
}
