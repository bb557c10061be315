//go:build linux && real

package systemd_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/systemd"
)

const onCPU = "--set comfyui-args=--cpu"

// slowDriver is an nvidia-smi that takes six seconds, as the real one can without persistence mode.
const slowDriver = `#!/bin/sh
sleep 6
case "$*" in
*driver_version*) echo 580.95.05 ;;
*query-gpu=index*) echo "0, NVIDIA RTX 6000 Ada Generation, 49140, 2, 48508, 0, 31" ;;
*) echo "| NVIDIA-SMI 580.95.05   Driver Version: 580.95.05   CUDA Version: 13.0 |" ;;
esac
`

// awaitFirstJob reports how long a new machine took to deliver a job that was waiting for it.
func awaitFirstJob(t *testing.T, server *systemd.Machine, p *participant, fault string, gpu *systemd.Machine, o outcome) {
	t.Helper()
	id := p.submit(t, 0)
	server.AwaitSetup(t, gpu)
	awaitJob(t, p.client, id)
	jobs := time.Since(o.since)
	checked, lost := p.audit(t)
	systemd.Report("fault=%s jobs_seconds=%.0f checked=%d lost=%d doctor=%q", fault, jobs.Seconds(), checked, lost, o.doctor)
}

func TestSystemdFirstBoot(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		server := n.StartServer(t)
		p := newParticipant(server.Participant(t, "user001"))
		// Each machine is removed with its subtest, so the next job can only run on the next machine.
		boot := func(t *testing.T, gpu *systemd.Machine, flags ...string) {
			script, since := server.Invite(t, flags...), time.Now()
			gpu.RunSetupScript(t, script)
			said := runDoctor(t, server).require(t, failure, "no GPUs")
			awaitFirstJob(t, server, p, gpu.Name, gpu, outcome{since, said})
			server.Run(t, "comfyume-agent node drain "+gpu.NodeName())
		}

		t.Run("broken-apt-source", func(t *testing.T) {
			gpu := n.NewGPU(t, "broken-apt-source", systemd.MachineOptions{})
			gpu.WriteFile(t, "/etc/apt/sources.list.d/vendor.list", "deb https://models.example.net/gone ./\n", 0o644)
			gpu.Run(t, "dpkg --remove ffmpeg; if apt-get update; then echo the source is not broken; exit 1; fi; rm -r /var/lib/apt/lists/*")
			boot(t, gpu, onCPU)
			systemd.Until(t, patience, "ffmpeg is installed", func() error { return gpu.Try("test -x /usr/bin/ffmpeg").Err() })
			for _, timer := range []string{"apt-daily.timer", "apt-daily-upgrade.timer"} {
				if gpu.Try("systemctl is-active "+timer).Code == 0 {
					t.Errorf("%s could still update the driver during a class", timer)
				}
			}
		})
		t.Run("slow-nvidia-smi", func(t *testing.T) {
			gpu := n.NewGPU(t, "slow-nvidia-smi", systemd.MachineOptions{})
			gpu.WriteFile(t, "/usr/bin/nvidia-smi", slowDriver, 0o755)
			boot(t, gpu)
		})
	})
}

// firstBootWithRootSquash sets the GPU machine up as a VM whose real NFS export squashes root, and
// whose top folder only root can write to. The first job must run without help, and doctor must
// warn that the models are on the local disk. The later faults run in that state.
func (w *workshop) firstBootWithRootSquash(t *testing.T) {
	w.gpu.WriteFile(t, "/etc/exports", "/export 127.0.0.1(rw,root_squash,no_subtree_check)\n", 0o644)
	w.gpu.WriteFile(t, "/etc/nfs.conf.d/test.conf", "[nfsd]\ngrace-time=10\nlease-time=10\n", 0o644)
	w.gpu.Run(t, "systemctl enable nfs-server")
	// The script downloads the agent in the container, which is much faster, and its services first
	// start in the VM. MemoryMax is what the script would choose there: 15/16 of the VM's memory.
	const onlyInVM = "[Unit]\nConditionVirtualization=vm\n"
	w.gpu.WriteFile(t, "/etc/systemd/system/comfyume-prepare.service.d/vm.conf", onlyInVM+"After=nfs-server.service\n", 0o644)
	w.gpu.WriteFile(t, "/etc/systemd/system/comfyume.service.d/vm.conf", onlyInVM+"[Service]\nMemoryMax=93.75%\n", 0o644)
	w.gpu.RunSetupScript(t, w.server.Invite(t, "--nfs 127.0.0.1:/export", onCPU))
	w.gpu.BootVM(t, 1536)
	since := time.Now()
	var said string
	systemd.Until(t, 2*patience, "doctor names the cause", func() error {
		c := runDoctor(t, w.server)
		if said = c.find(warning, "own disk.*folder named models.*root_squash"); said == "" {
			return errors.New(c.String())
		}
		return nil
	})
	awaitFirstJob(t, w.server, w.participant, "vm-nfs-root-squash", w.gpu, outcome{since, said})
	w.gpu.Run(t, "test ! -e /export/models")
	if w.gpu.Try("touch $(findmnt --noheadings --output TARGET --types nfs4)/file 2>&1 | grep 'Permission denied'").Code != 0 {
		t.Error("the share is not an NFS mount that squashes root")
	}
	// The script masks rpcbind, which an NFS 4 client doesn't need. This VM is also the NFS server,
	// and needs it at its next boot.
	w.gpu.Run(t, "systemctl is-enabled rpcbind.socket | grep -x masked && systemctl unmask rpcbind.socket rpcbind.service && sync")
}

func TestSystemdInvitation(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		const hookFile = "/var/lib/comfyume/hook-environment"
		server := n.StartServer(t)
		p := newParticipant(server.Participant(t, "user001"))
		invite := func(t *testing.T) string {
			script := server.Invite(t, onCPU, "--set comfyui-env=HF_TOKEN", "--set dead-man-after=30s",
				"--set dead-man-hook="+systemd.Quote("env >"+hookFile+".new && mv "+hookFile+".new "+hookFile))
			// Add variables where the script's comment says.
			return strings.Replace(script, "\nEND\n", "\nHF_TOKEN=hf_test\nPROVIDER_TOKEN=provider\nPYTORCH_CUDA_ALLOC_CONF=expandable_segments:True\nEND\n", 1)
		}
		awaitHook := func(t *testing.T, m *systemd.Machine) {
			systemd.Until(t, patience, "the dead-man hook has run", func() error { return m.Try("test -e " + hookFile).Err() })
			checkEnvironment(t, "the hook", m.Run(t, "cat "+hookFile), []string{"PROVIDER_TOKEN=provider", "COMFYUME_EVENT=dead-man"}, "COMFYUME_TS_AUTHKEY", "HF_TOKEN")
		}
		script, first := invite(t), n.NewGPU(t, "first", systemd.MachineOptions{})
		first.RunSetupScript(t, script)
		server.AwaitSetup(t, first)

		t.Run("environment-file", func(t *testing.T) {
			checkEnvironment(t, "ComfyUI", first.Run(t, `tr '\0' '\n' </proc/$(pgrep --exact comfyui-stub)/environ`),
				[]string{"HF_TOKEN=hf_test", "PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True"}, "COMFYUME_TS_AUTHKEY", "PROVIDER_TOKEN")
			first.Run(t, "rm -f "+hookFile)
			server.Run(t, "systemctl stop comfyume")
			defer server.Run(t, "systemctl start comfyume")
			awaitHook(t, first)
		})
		t.Run("used-invitation-key", func(t *testing.T) {
			const cause = "auth key|invit"
			server.Run(t, "comfyume-agent node drain "+first.NodeName())
			p.submit(t, 0)
			second := n.NewGPU(t, "second", systemd.MachineOptions{})
			since := time.Now()
			second.RunSetupScript(t, script)
			awaitDoctor(t, second, cause)
			awaitHook(t, second)
			systemd.Report("dead_man_hook after=30s seconds=%.0f", time.Since(since).Seconds())
			said := runDoctor(t, second).require(t, failure, cause, "service")

			since = time.Now()
			second.RunSetupScript(t, invite(t))
			awaitFirstJob(t, server, p, "used-invitation-key", second, outcome{since, said})
		})
	})
}

func checkEnvironment(t *testing.T, who, environment string, want []string, secrets ...string) {
	t.Helper()
	for _, variable := range want {
		if !strings.Contains("\n"+environment+"\n", "\n"+variable+"\n") {
			t.Errorf("%s did not get %s", who, variable)
		}
	}
	for _, name := range secrets {
		if strings.Contains("\n"+environment, "\n"+name+"=") {
			t.Errorf("%s got %s", who, name)
		}
	}
}
