//go:build linux && real

package systemd_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/released"
	"github.com/ahelme/comfyume/deploy/test/systemd"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// newRelease is where the upgrade guide copies the new binary.
const newRelease = "/root/dist/comfyume-agent-linux-amd64"

// upgradeGuideScript returns the shell block of the upgrade guide that contains a text.
func upgradeGuideScript(t *testing.T, containing string) string {
	t.Helper()
	guide, err := os.ReadFile("../../guide/upgrade.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(guide), -1) {
		if strings.Contains(block[1], containing) {
			return block[1]
		}
	}
	t.Fatalf("the upgrade guide has no script with %q", containing)
	return ""
}

func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	path, err := released.Binary(commit)
	if errors.Is(err, released.ErrNotBuilt) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func copyFrontend(t *testing.T, m *systemd.Machine, version, folder string) {
	t.Helper()
	wheel := "comfyui_frontend_package-" + version + "-py3-none-any.whl"
	m.CopyIn(t, filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheel), folder+"/wheels/"+wheel)
}

// startReleasedServer runs a release with its own unit and frontend, and copies today's build to it.
func startReleasedServer(t *testing.T, n *systemd.Network, binary, itsFrontend string) *systemd.Machine {
	t.Helper()
	// Offer only the ComfyUI that the releases install. The stand-in reports no version that an upgraded workshop could keep.
	for _, args := range [][]string{{"v" + install.LegacyDefault}, {"--delete", "v" + install.Tested}} {
		tag := exec.CommandContext(t.Context(), "git", append([]string{"-C", n.ComfyUIRepository(), "tag"}, args...)...)
		if out, err := tag.CombinedOutput(); err != nil {
			t.Fatalf("git tag %v: %v: %s", args, err, out)
		}
	}
	m := n.NewMachine(t, "server", systemd.MachineOptions{Public: true})
	m.CopyIn(t, binary, "/usr/local/bin/comfyume-agent")
	copyFrontend(t, m, itsFrontend, "/usr/local/bin")
	m.WriteCertificate(t)
	m.WriteFile(t, systemd.SecretsFile, "COMFYUME_TS_CLIENT_SECRET="+n.Control.ClientSecret()+"\nADMIN_PASSWORD="+systemd.AdminPassword+"\n", 0o600)
	m.Run(t, `useradd --system --shell /usr/sbin/nologin comfyume
		install -d /srv/templates
		chown -R comfyume /srv/templates /srv/tls
		comfyume-agent unit `+systemd.ServerFlags+` >/etc/systemd/system/comfyume.service
		systemctl enable --now comfyume`)
	systemd.Until(t, 5*time.Minute, "the old server is ready", systemd.Ready)
	m.CopyIn(t, e2e.Binary(t), newRelease)
	copyFrontend(t, m, frontend.DefaultVersion, filepath.Dir(newRelease))
	return m
}

func expectUpgradeOutput(t *testing.T, got systemd.Result, code int, want string) {
	t.Helper()
	t.Log(got.Output)
	if got.Code != code || !strings.Contains(got.Output, want) {
		t.Fatalf("exit code %d, want %d and %q", got.Code, code, want)
	}
}

func awaitDataFormat(t *testing.T, m *systemd.Machine, want int) {
	t.Helper()
	systemd.Until(t, 2*time.Minute, fmt.Sprint("the data format is ", want), func() error {
		return m.Try(`comfyume-agent raft ls --json | tee /dev/stderr | grep -Eq '"level": ?` + strconv.Itoa(want) + `\b'`).Err()
	})
}

func TestSystemdUpgradeRollsBackAndResumes(t *testing.T) {
	old := releasedBinary(t, released.First)
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		m := startReleasedServer(t, n, old, "1.37.11")
		awaitDataFormat(t, m, released.DataFormat[released.First])
		const units = "/etc/systemd/system/comfyume.service"
		oldUnit := m.Run(t, "cat "+units)
		m.WriteFile(t, units+".d/mine.conf", "[Service]\nNice=3\n", 0o644)
		m.Run(t, "systemctl daemon-reload")
		participant := m.Participant(t, "user001")
		var saved []string
		save := func(name string) {
			t.Helper()
			participant.JSON(t, "POST", "/userdata/"+name, "{}", nil)
			saved = append(saved, name)
		}
		expectSaved := func() {
			t.Helper()
			systemd.Until(t, 5*time.Minute, "the server is ready", systemd.Ready)
			for _, name := range saved {
				if status, _, _, err := participant.Do("GET", "/userdata/"+name, nil); status != http.StatusOK {
					t.Fatalf("%s is lost: %d, %v", name, status, err)
				}
			}
		}
		expectOld := func() {
			t.Helper()
			expectSaved()
			if version, unit := m.Run(t, "comfyume-agent version"), m.Run(t, "cat "+units); !strings.Contains(version, "a23c8c2") || unit != oldUnit {
				t.Fatalf("%s is installed with this unit:\n%s", version, unit)
			}
		}
		startTrial := func() <-chan systemd.Result {
			t.Helper()
			m.Run(t, "rm -f /root/log")
			done := make(chan systemd.Result, 1)
			go func() { done <- m.Try("set -o pipefail; " + newRelease + " upgrade --settle=1h 2>&1 | tee /root/log") }()
			systemd.Until(t, 5*time.Minute, "the new version is on trial", func() error { return m.Try("cat /root/log; grep -q 'stays healthy' /root/log").Err() })
			return done
		}
		save("before.json")

		t.Log("A check fails.")
		pid := m.Run(t, "systemctl show -p MainPID comfyume")
		expectUpgradeOutput(t, m.Try("chown root /srv/tls/privkey.pem; "+newRelease+" upgrade"), 1, "privkey.pem")
		expectUpgradeOutput(t, m.Try("chown comfyume /srv/tls/privkey.pem; "+newRelease+" upgrade --check"), 0, "can be upgraded from a23c8c2")
		if got := m.Run(t, "systemctl show -p MainPID comfyume"); got != pid {
			t.Errorf("the checks restarted the service: %s, then %s", pid, got)
		}

		t.Log("The new version can't start.")
		m.WriteFile(t, units+".d/old-only.conf", "[Service]\nExecStartPre=/bin/sh -c 'comfyume-agent version | grep -q a23c8c2'\n", 0o644)
		expectUpgradeOutput(t, m.Try(newRelease+" upgrade"), 1, "a23c8c2 is running again")
		expectOld()
		m.Run(t, "rm "+units+".d/old-only.conf")

		t.Log("The new version crashes after it has accepted work.")
		done := startTrial()
		save("first-trial.json")
		m.Run(t, "systemctl kill --signal=KILL comfyume")
		expectUpgradeOutput(t, <-done, 1, "a23c8c2 is running again")
		expectOld()
		save("after-rollback.json")
		beforeUpgrade := saved

		t.Log("The power fails during the trial.")
		done = startTrial()
		save("second-trial.json")
		m.PowerCut(t)
		<-done
		m.Boot(t)
		expectSaved()
		awaitDataFormat(t, m, released.DataFormat[released.First])
		expectUpgradeOutput(t, m.Try("comfyume-agent status || true"), 0, "has not finished yet")
		expectUpgradeOutput(t, m.Try(upgradeGuideScript(t, " upgrade")), 0, "Upgraded from a23c8c2")
		awaitDataFormat(t, m, state.Level)
		expectSaved()
		expectUpgradeOutput(t, m.Try("comfyume-agent upgrade"), 0, "already installed")
		m.Run(t, `systemctl show -p Nice comfyume | grep -x Nice=3
			grep landlock `+units+`
			test -z "$(find /var/lib/comfyume ! -user comfyume)"`)

		t.Log("The owner goes back by hand, as the guide describes.")
		m.Run(t, upgradeGuideScript(t, "cp -a state"))
		saved = beforeUpgrade
		expectOld()

		t.Log("An installed build hands over to the next one.")
		expectUpgradeOutput(t, m.Try(newRelease+" upgrade --settle=1s"), 0, "Upgraded from a23c8c2")
		m.Run(t, "echo >>"+newRelease) // another digest
		expectUpgradeOutput(t, m.Try("comfyume-agent upgrade --settle=1s "+newRelease), 0, "Upgraded from")
		m.Run(t, "cmp /usr/local/bin/comfyume-agent "+newRelease)
		expectSaved()
	})
}

func TestSystemdUpgradeKeepsInvitations(t *testing.T) {
	old := releasedBinary(t, released.Second)
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		server := startReleasedServer(t, n, old, "1.58.1")
		first := n.AddGPU(t, server, "gpu1")
		savedScript := server.Invite(t, "--set comfyui-args=--cpu")

		expectUpgradeOutput(t, server.Try(upgradeGuideScript(t, " upgrade")), 0, "Upgraded from 43d700e")
		awaitDataFormat(t, server, state.Level)

		second := n.NewGPU(t, "gpu2", systemd.MachineOptions{})
		second.RunSetupScript(t, savedScript)
		server.AwaitSetup(t, second)
		second.PowerCut(t)

		first.CopyIn(t, e2e.Binary(t), newRelease)
		got := first.Try(upgradeGuideScript(t, " upgrade"))
		expectUpgradeOutput(t, got, 0, "Upgraded from 43d700e")
		if strings.Contains(got.Output, "not regenerated") {
			t.Error("the setup script's unit was taken for an edited one")
		}
		first.Run(t, `grep -q '"comfyui": true' /var/lib/comfyume-upgrade/journal.json`)
		server.AwaitSetup(t, first)
	})
}
