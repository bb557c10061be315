//go:build linux && real

package systemd_test

import (
	"net"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/systemd"
)

func TestMain(m *testing.M) { systemd.Main(m) }

func TestSystemdMachinesAreIsolated(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		m := n.NewMachine(t, "plain", systemd.MachineOptions{Blank: true})
		if got := m.Run(t, "systemctl is-system-running --wait || systemctl --failed"); got != "running" {
			t.Errorf("systemd is %s", got)
		}
		interfaces, err := net.Interfaces()
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, i := range interfaces {
			if i.Flags&net.FlagUp != 0 {
				names = append(names, i.Name)
			}
		}
		if got := strings.Join(names, " "); got != "lo br0 m1" {
			t.Errorf("the test's namespace has the interfaces %q, want only the loopback, the bridge and the machine's", got)
		}

		m.WriteFile(t, "/root/it's kept", "text", 0o600)
		m.Run(t, "touch /run/lost")
		m.PowerCut(t)
		if result := m.Try("true"); result.Code != -1 {
			t.Errorf("a command ran without power: %+v", result)
		}
		m.Boot(t)
		if got := m.Run(t, "test ! -e /run/lost; cat it*"); got != "text" {
			t.Errorf("after a power cut, the file holds %q", got)
		}

		const probe = "curl -s -o /dev/null -w '%{http_code}' https://controlplane.tailscale.com/generate_204"
		for _, step := range []struct {
			away bool
			want string
		}{{true, "503"}, {false, "204"}} {
			n.SetControlAway(step.away)
			if got := m.Run(t, probe); got != step.want {
				t.Errorf("away=%v: the control server answered %s, want %s", step.away, got, step.want)
			}
		}
	})
}
