//go:build linux && real

package systemd_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

func TestSystemdStandbyCommand(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		server, laptop := n.StartServer(t), n.NewMachine(t, "laptop", systemd.MachineOptions{})
		admin := &e2e.Client{Base: systemd.URL + "/admin/api", User: "admin", Pass: systemd.AdminPassword}
		var invitation struct{ Command string }
		for range 2 {
			admin.JSON(t, "POST", "/standby/invite", struct{}{}, &invitation)
			result := laptop.Try(invitation.Command)
			t.Log(result.Output)
			expectUpgradeOutput(t, result, 0, "Setup > Machines")
		}
		expectUpgradeOutput(t, server.Try(invitation.Command), 1, "already a web server")
		systemd.Until(t, 2*time.Minute, "the standby is ready", func() error {
			var view status.View
			admin.JSON(t, "GET", "/status", nil, &view)
			unexpected := func(lack string) bool { return !strings.Contains(lack, "ffmpeg") && !strings.Contains(lack, "disk") }
			if all := view.Standbys; len(all) != 1 || !all[0].Online || slices.ContainsFunc(all[0].Lacks, unexpected) {
				return fmt.Errorf("got %+v", all)
			}
			return nil
		})
		laptop.Run(t, "! { journalctl; cat /etc/systemd/system/comfyume.service; } | grep tskey-")
	})
}
