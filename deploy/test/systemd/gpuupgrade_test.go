//go:build linux && real

package systemd_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/internal/released"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

// A new setup script upgrades a GPU machine that the last release set up. The machine keeps its
// identity, its ComfyUI and the secrets that were added to it.
func TestSystemdNewSetupScriptUpgradesAGPUMachine(t *testing.T) {
	old := releasedBinary(t, released.Second)
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		const secret = "HF_TOKEN=hf_added_later"
		const installed = "stat --format='%n %i %Y' /var/lib/comfyume*/*/comfyui-*/main.py"
		server := startReleasedServer(t, n, old, "1.58.1")
		gpu := n.AddGPU(t, server, gpuName)
		gpu.Run(t, "echo "+secret+" >>"+systemd.SecretsFile)
		comfyUI := gpu.Run(t, installed)
		p := newParticipant(server.Participant(t, "user001"))
		server.Run(t, upgradeGuideScript(t, " upgrade"))
		awaitJob(t, p.client, p.submit(t, 0)) // on the old release's GPU machine

		drain := "comfyume-agent node drain " + gpu.NodeName()
		server.Run(t, drain)
		waiting := p.submit(t, 0)
		script, pid, since := server.Invite(t, "--nfs", systemd.NFSAddress, onCPU), mainPID(t, gpu), time.Now()
		gpu.RunSetupScript(t, script)
		systemd.Until(t, patience, "the agent has restarted", func() error { return restarted(t, gpu, pid) })
		server.Run(t, drain+" --undo")
		awaitJob(t, p.client, waiting)
		jobs := time.Since(since)
		checked, lost := p.audit(t)
		systemd.Report("new_setup_script jobs_seconds=%.0f checked=%d lost=%d", jobs.Seconds(), checked, lost)

		if gpu.Run(t, "sha256sum </proc/"+mainPID(t, gpu)+"/exe") != server.Run(t, "sha256sum <"+newRelease) {
			t.Error("the machine does not run the new binary")
		}
		if got := gpu.Run(t, installed); got != comfyUI {
			t.Errorf("ComfyUI was installed again: %s, then %s", comfyUI, got)
		}
		gpu.Run(t, "grep --line-regexp "+secret+" "+systemd.SecretsFile)
		if nodes := server.Run(t, "comfyume-agent node ls"); strings.Count(nodes, "\n"+gpu.NodeName()) != 1 {
			t.Errorf("want the GPU machine once:\n%s", nodes)
		}
	})
}
