//go:build linux && real

package systemd_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/systemd"
)

// recordingGo takes the place of go build. Its output has the arguments and the files that it could see.
const recordingGo = `#!/bin/sh
args=$*
while [ "$1" != -o ]; do shift; done
{ echo "$args"; find . -type f; } >"$2"
`

// This checks what the script gives the compiler. TestSystemdScriptBuildsACopy runs the real one.
func TestSystemdScriptAcceptsAnyCopy(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		m := n.NewMachine(t, "server", systemd.MachineOptions{})
		m.WriteFile(t, "comfyume/README.md", "v1", 0o644)
		install := copySource(t, m) + " binaries"
		goVersion := m.Run(t, `grep -oP 'golang:\K[\d.]+' comfyume-source/Dockerfile`)
		m.WriteFile(t, "/var/cache/comfyume-install/go"+goVersion+"/bin/go", recordingGo, 0o755)
		build := func(command string) (version, files string) {
			t.Helper()
			files = m.Run(t, command+"; cat /usr/local/bin/comfyume-agent-linux-arm64")
			return regexp.MustCompile(`main.build=\S+`).FindString(files), files
		}
		clean, _ := build(install)

		m.Run(t, `cp -r comfyume-source "Ann's copy"; cd "Ann's copy"
			mkdir bin .cache; touch bin/clutter .cache/clutter roles/gateway/templates/workflows/._clutter.json ui/.DS_Store
			git init -q; git -c user.name=test -c user.email=test@example.net commit -q --allow-empty -m Empty
			chmod 644 deploy/install.sh; chown -R 501:20 .`)
		if version, files := build(`sh "Ann's copy/deploy/install.sh" binaries`); version != clean || strings.Contains(files, "clutter") {
			t.Errorf("a Mac's copy was built as %s, want %s without its extra files", version, clean)
		}

		m.WriteFile(t, "comfyume-source/agent/obsolete.go", "package agent\n", 0o644)
		if version, files := build(install); version == clean || !strings.Contains(files, "agent/obsolete.go") {
			t.Errorf("different source was built as %s too, or without its new file", version)
		}
		copySource(t, m)
		if version, files := build(install); version != clean || strings.Contains(files, "agent/obsolete.go") {
			t.Errorf("a new copy was built as %s, want %s without the old copy's file", version, clean)
		}

		expectUpgradeOutput(t, m.Try("rm comfyume-source/Dockerfile; "+install), 1, "copy the source to this server again")
		expectUpgradeOutput(t, m.Try("cp comfyume-source/deploy/install.sh .; sh install.sh"), 1, "nothing to install here")
		if got := m.Run(t, "cat comfyume/*"); got != "v1" {
			t.Errorf("v1's folder now has %q", got)
		}
	})
}
