package main

import "runtime/debug"

// release is the version number of this source. deploy/changelog.md has a section for it.
const release = "0.10.0"

// build tells two builds of one release apart. It is a commit or a checksum of the source, set with
// -ldflags "-X main.build=1a2b3c4d". Servers only show a GPU machine's version if peer.Version accepts it.
var build string

// version is shown to people and compared between machines, such as 0.8.0+1a2b3c4d.
var version = release

// fullVersion adds the build to the release. Without one, it uses the commit that Go recorded, if any.
func fullVersion(build string, settings []debug.BuildSetting) string {
	recorded := map[string]string{}
	for _, s := range settings {
		recorded[s.Key] = s.Value
	}
	if commit := recorded["vcs.revision"]; build == "" && len(commit) >= 8 {
		build = commit[:8]
		if recorded["vcs.modified"] == "true" {
			build += "-dirty"
		}
	}
	if build == "" {
		return release
	}
	return release + "+" + build
}
