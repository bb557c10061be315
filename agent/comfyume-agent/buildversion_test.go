package main

import (
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/peer"
)

func TestEveryBuildShowsTheRelease(t *testing.T) {
	checkout := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "43d700ed1b2c3a4f5e6d"}, {Key: "vcs.modified", Value: modified}}
	}
	for _, c := range []struct{ how, got, suffix string }{
		{"go build without git", fullVersion("", nil), ""},
		{"go build", fullVersion("", checkout("false")), "+43d700ed"},
		{"go build with changes", fullVersion("", checkout("true")), "+43d700ed-dirty"},
		{"make", fullVersion("b4701f08-dirty", checkout("true")), "+b4701f08-dirty"},
		{"the installer", fullVersion("1a2b3c4d", nil), "+1a2b3c4d"},
	} {
		if c.got != release+c.suffix {
			t.Errorf("%s gives %s, want %s", c.how, c.got, release+c.suffix)
		}
		if peer.Version(c.got) != c.got {
			t.Errorf("%s gives %s, which a server hides when a GPU machine reports it", c.how, c.got)
		}
	}
}

func readDeployFile(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile("../../deploy/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestInstallerReadsTheRelease(t *testing.T) {
	cmd := exec.Command("sh", "-c", regexp.MustCompile(`sed -n '.*' \S+/buildversion.go`).FindString(readDeployFile(t, "install.sh")))
	cmd.Dir = "../.."
	if out, err := cmd.Output(); err != nil || string(out) != release+"\n" {
		t.Errorf("the installer reads %q, want %s: %v", out, release, err)
	}
}

func TestChangelogStartsWithTheRelease(t *testing.T) {
	_, sections, _ := strings.Cut(readDeployFile(t, "changelog.md"), "\n## ")
	if heading, _, _ := strings.Cut(sections, "\n"); heading != release {
		t.Errorf("the changelog starts with %q, want %s", heading, release)
	}
}
