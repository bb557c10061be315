package main

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// unversioned is the version of a binary that knows nothing about its source.
const unversioned = "0.1.0-dev"

// pseudoVersion matches the version that Go gives an untagged commit, and captures its short hash.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{7})[0-9a-f]{5}$`)

// versionOf names a binary that was built without the Makefile, as git describe would: by its
// module's tag, or by its commit.
func versionOf(build *debug.BuildInfo) string {
	name, dirty := strings.CutSuffix(build.Main.Version, "+dirty")
	if match := pseudoVersion.FindStringSubmatch(name); match != nil {
		name = match[1]
	}
	switch {
	case name == "" || name == "(devel)":
		return unversioned
	case dirty:
		return name + "-dirty"
	}
	return name
}
