//go:build linux && real

package systemd_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

// The emulated VM's test raises these. Each test runs in a process of its own.
var (
	// patience is only reached by a workshop that does not recover.
	patience = 6 * time.Minute
	// jobSeconds is the length of the job that is running when a fault begins.
	jobSeconds = 5.0
	// saveInterval keeps a participant below the limit on saved files for the length of a test.
	saveInterval = 500 * time.Millisecond
)

const (
	// persistence is how long a mistake stays uncorrected: longer than systemd's start limit took to give up.
	persistence = 75 * time.Second

	gpuName = "gpu1"

	// What doctor says on one machine while the other is off.
	noServer   = "cannot reach a server|no server is online"
	gpuOffline = gpuName + ".*(could not check this machine|is not responding)"
)

// workshop is a server, a GPU machine with the stub ComfyUI, and one participant.
type workshop struct {
	network     *systemd.Network
	server, gpu *systemd.Machine
	participant *participant
}

func newWorkshop(t *testing.T, n *systemd.Network) *workshop {
	t.Helper()
	w := &workshop{network: n, server: n.StartServer(t)}
	w.gpu = n.AddGPU(t, w.server, gpuName)
	w.participant = newParticipant(w.server.Participant(t, "user001"))
	return w
}

// outcome is the result of injecting a fault.
type outcome struct {
	since  time.Time // when the fault began or, if it had to be corrected, when that was done
	doctor string    // the line in which doctor reported it
}

// fault runs one row of the table. When inject is called, the participant has a finished result, a
// running job and a waiting job, and is saving workflows. Nothing may help the workshop after inject returns.
func (w *workshop) fault(t *testing.T, name string, inject func(*testing.T) outcome) {
	t.Run(name, func(t *testing.T) {
		t.Cleanup(func() {
			if t.Failed() {
				for _, m := range []*systemd.Machine{w.server, w.gpu} {
					t.Log(m.Try("systemctl --failed; journalctl -b --no-pager -n 200 -u 'comfyume*'").Output)
				}
			}
		})
		p := w.participant
		awaitJob(t, p.client, p.submit(t, 0))
		p.submit(t, jobSeconds)
		p.awaitQueue(t, "the job is running", func(running, _ int) bool { return running > 0 })
		p.submit(t, 0)
		stopSaving := p.keepSaving(t)
		defer stopSaving()
		p.awaitSave(t)

		o := inject(t)
		site := max(0, p.awaitSave(t).Sub(o.since))
		awaitJob(t, p.client, p.submit(t, 0))
		jobs := time.Since(o.since)
		stopSaving()
		checked, lost := p.audit(t)
		systemd.Report("fault=%s site_seconds=%.0f jobs_seconds=%.0f checked=%d lost=%d doctor=%q", name, site.Seconds(), jobs.Seconds(), checked, lost, o.doctor)
	})
}

func mainPID(t *testing.T, m *systemd.Machine) string {
	t.Helper()
	return m.Run(t, "systemctl show --value --property=MainPID comfyume")
}

// restarted returns nil if the service is running, in another process than before.
func restarted(t *testing.T, m *systemd.Machine, oldPID string) error {
	t.Helper()
	if state := m.Try("systemctl is-active comfyume"); state.Code != 0 {
		return state.Err()
	}
	if mainPID(t, m) == oldPID {
		return errors.New("the old process is still running")
	}
	return nil
}

// crash ends the agent with a signal, and asks doctor as soon as the process has gone.
func crash(m *systemd.Machine, signal string) func(*testing.T) outcome {
	return func(t *testing.T) outcome {
		pid, since := mainPID(t, m), time.Now()
		c := parseDoctor(t, m.Try(fmt.Sprintf("kill -%s %s; while [ -e /proc/%[2]s ]; do sleep 0.05; done; %s", signal, pid, doctorCommand)))
		said := "(the service was back before doctor had finished)"
		if c.find(failure, "service") != "" || restarted(t, m, pid) != nil {
			said = c.require(t, failure, "service", "service")
		}
		systemd.Until(t, patience, "systemd has restarted the agent", func() error { return restarted(t, m, pid) })
		return outcome{since, said}
	}
}

// hang freezes the agent until systemd's watchdog, with the unit's own timeout, ends it.
func hang(m *systemd.Machine) func(*testing.T) outcome {
	return func(t *testing.T) outcome {
		pid, since := mainPID(t, m), time.Now()
		m.Run(t, "kill -STOP "+pid)
		said := runDoctor(t, m).require(t, failure, "service", "service", "certificate")
		systemd.Until(t, patience, "systemd has restarted the agent", func() error { return restarted(t, m, pid) })
		m.Run(t, "journalctl --unit comfyume --grep 'Watchdog timeout'")
		return outcome{since, said}
	}
}

// powerCut switches a machine off, asks doctor on another one, and switches it on again.
func powerCut(m, witness *systemd.Machine, pattern string) func(*testing.T) outcome {
	return func(t *testing.T) outcome {
		m.PowerCut(t)
		said := runDoctor(t, witness).require(t, warning, pattern)
		since := time.Now()
		m.Boot(t)
		return outcome{since, said}
	}
}

// persist repeats a check of doctor for as long as a mistake stays uncorrected.
func persist(t *testing.T, check func() string) (said string) {
	for began := time.Now(); time.Since(began) < persistence && !t.Failed(); {
		said = check()
		<-time.After(5 * time.Second)
	}
	return said
}

// awaitDoctor waits until doctor names the cause of a failed start. It must report a failure from the first.
func awaitDoctor(t *testing.T, m *systemd.Machine, cause string) {
	t.Helper()
	systemd.Until(t, patience, "doctor names the cause", func() error {
		c := runDoctor(t, m)
		if c.require(t, failure, "service", "service") != "" && c.find(failure, cause) == "" {
			return errors.New(c.String())
		}
		return nil
	})
}

func TestSystemdServerFaults(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		w := newWorkshop(t, n)
		// On SIGQUIT, Go prints its goroutines and ends the process as it does after a panic.
		w.fault(t, "server-panic", crash(w.server, "QUIT"))
		w.fault(t, "server-kill", crash(w.server, "KILL"))
		w.fault(t, "server-hang", hang(w.server))
		w.fault(t, "server-power-cut", powerCut(w.server, w.gpu, noServer))
		w.fault(t, "control-server-away", w.restartWithoutControlServer)
		w.fault(t, "tls-key-unreadable", w.unreadableTLSKey)
		w.fault(t, "doctor-as-ordinary-user", w.doctorAsOrdinaryUser)
	})
}

func (w *workshop) restartWithoutControlServer(t *testing.T) outcome {
	w.network.SetControlAway(true)
	t.Cleanup(func() { w.network.SetControlAway(false) })
	pid, since := mainPID(t, w.server), time.Now()
	w.server.Run(t, "systemctl restart --no-block comfyume")
	systemd.Until(t, patience, "the agent has restarted", func() error { return restarted(t, w.server, pid) })
	w.participant.awaitSave(t)
	if page, err := request(w.participant.client, http.MethodGet, "/", nil, nil); err != nil || !strings.Contains(string(page), "<html") {
		t.Errorf("the participant's page is %.100q: %v", page, err)
	}
	w.server.Run(t, `journalctl _SYSTEMD_INVOCATION_ID="$(systemctl show --value --property=InvocationID comfyume)" --case-sensitive=no --grep '(control|coordination) server'`)
	said := runDoctor(t, w.server).require(t, warning, "(control|coordination) server|controlplane", "tailnet (server)")
	w.network.SetControlAway(false)
	return outcome{since, said}
}

func (w *workshop) unreadableTLSKey(t *testing.T) outcome {
	const key = "/srv/tls/privkey.pem"
	t.Cleanup(func() { w.server.Run(t, "chown comfyume "+key) })
	pid := mainPID(t, w.server)
	w.server.Run(t, fmt.Sprintf("chown root %s; systemctl restart --no-block comfyume; while [ -e /proc/%s ]; do sleep 0.05; done", key, pid))
	awaitDoctor(t, w.server, key)
	said := persist(t, func() string {
		return runDoctor(t, w.server).require(t, failure, key, "service", "certificate", "ports")
	})
	w.server.Run(t, "chown comfyume "+key)
	return outcome{time.Now(), said}
}

// An ordinary user cannot read the agent's token. doctor must admit that, and still see a stopped service.
func (w *workshop) doctorAsOrdinaryUser(t *testing.T) outcome {
	const asVisitor = "runuser --user visitor -- " + doctorCommand
	w.server.Run(t, "useradd --create-home visitor")
	c := parseDoctor(t, w.server.Try(asVisitor))
	c.require(t, warning, "root|sudo")
	if wrong := c.find(warning, "no agent|not running|start it"); wrong != "" {
		t.Errorf("beside a healthy service, doctor said %s", wrong)
	}
	w.server.Run(t, "systemctl stop comfyume")
	said := parseDoctor(t, w.server.Try(asVisitor)).require(t, failure, "service", "service", "certificate", "ports")
	since := time.Now()
	w.server.Run(t, "systemctl start comfyume")
	return outcome{since, said}
}

func TestSystemdWrongOAuthSecret(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		const cause = "OAuth|secret"
		server := n.NewServer(t)
		server.Run(t, "sed -i '/CLIENT_SECRET/s/$/typo/' "+systemd.SecretsFile+"; systemctl start --no-block comfyume")
		awaitDoctor(t, server, cause)
		said := persist(t, func() string { return runDoctor(t, server).require(t, failure, cause, "service", "ports") })

		server.Run(t, "sed -i 's/typo$//' "+systemd.SecretsFile)
		since := time.Now()
		systemd.Until(t, patience, "the server is ready", systemd.Ready)
		// The server has never run, so there is no work to lose.
		systemd.Report("fault=wrong-oauth-secret site_seconds=%.0f doctor=%q", time.Since(since).Seconds(), said)
		server.Invite(t) // creating a key needs the secret too
	})
}

func TestSystemdGPUFaults(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		w := newWorkshop(t, n)
		w.fault(t, "gpu-panic", crash(w.gpu, "QUIT"))
		w.fault(t, "gpu-kill", crash(w.gpu, "KILL"))
		w.fault(t, "gpu-hang", hang(w.gpu))
		w.fault(t, "gpu-power-cut", powerCut(w.gpu, w.server, gpuOffline))
		w.fault(t, "share-stalled", w.stallShare)
		w.fault(t, "model-unreadable", w.unreadableModel)
	})
}

func (w *workshop) stallShare(t *testing.T) outcome {
	const resume = "systemctl kill --signal=CONT test-share"
	pid := mainPID(t, w.gpu)
	t.Cleanup(func() { w.gpu.Run(t, resume) })
	w.gpu.Run(t, "systemctl kill --signal=STOP test-share")
	w.participant.submit(t, 0)
	var said string
	persist(t, func() string {
		c := runDoctor(t, w.server)
		said = c.find(failure, "shared volume is not responding")
		if wrong := c.find(warning, "machine "+w.gpu.NodeName()+` \(.*\) is not responding`); wrong != "" {
			t.Errorf("the machine is running, but doctor said %s", wrong)
		}
		runDoctor(t, w.gpu).require(t, failure, "share", "share", "models")
		return c.require(t, failure, "share", "share ("+w.gpu.NodeName(), "models ("+w.gpu.NodeName())
	})
	if said == "" {
		t.Errorf("doctor did not say that the shared volume is not responding:\n%s", runDoctor(t, w.server))
	}
	if mainPID(t, w.gpu) != pid {
		t.Error("the stalled share restarted the agent")
	}
	w.gpu.Run(t, resume)
	return outcome{time.Now(), said}
}

func (w *workshop) unreadableModel(t *testing.T) outcome {
	const name = "private.safetensors"
	const path = "/export/models/upscale_models/" + name
	w.gpu.WriteFile(t, "/root/"+name, string(weightstest.Upscaler(0x10)), 0o600)
	w.gpu.Run(t, "mkdir -p $(dirname "+path+"); install -m 600 -o 1000 /root/"+name+" "+path)
	runDoctor(t, w.gpu).require(t, failure, name+".*chmod", "models")
	said := runDoctor(t, w.server).require(t, failure, name+".*chmod", "models ("+w.gpu.NodeName())

	w.gpu.Run(t, "chmod a+r "+path)
	since := time.Now()
	if stale := runDoctor(t, w.server).find(failure, name); stale != "" {
		t.Errorf("after chmod, doctor still said %s", stale)
	}
	return outcome{since, said}
}

// These faults need a kernel of the machine's own. The VM is emulated, so its times are long.
func TestSystemdVMFaults(t *testing.T) {
	systemd.Run(t, systemd.Options{VMs: true}, func(n *systemd.Network) {
		patience, jobSeconds, saveInterval = 20*time.Minute, 30, 2*time.Second
		w := &workshop{network: n, server: n.StartServer(t), gpu: n.NewGPU(t, gpuName, systemd.MachineOptions{})}
		w.participant = newParticipant(w.server.Participant(t, "user001"))
		w.firstBootWithRootSquash(t)
		w.fault(t, "vm-comfyui-out-of-memory", w.exhaustMemory)
		// A killed agent leaves its memory cgroups behind, which must not stop systemd from starting the next one.
		w.fault(t, "vm-gpu-kill", crash(w.gpu, "KILL"))
		w.fault(t, "vm-gpu-power-cut", powerCut(w.gpu, w.server, gpuOffline))
		w.server.BootVM(t, 2048)
		systemd.Until(t, patience, "the server is ready", systemd.Ready)
		w.server.AwaitSetup(t, w.gpu)
		w.fault(t, "vm-server-power-cut", powerCut(w.server, w.gpu, noServer))
	})
}

// exhaustMemory lets another participant's job allocate without limit, under the default limits.
func (w *workshop) exhaustMemory(t *testing.T) outcome {
	pid, greedy := mainPID(t, w.gpu), w.server.Participant(t, "user002")
	graph := e2e.Slow(1, imageSize, 300, 300)
	graph["9"].Inputs["filename_prefix"] = systemd.ExhaustMemory
	since := time.Now()
	entry := awaitJob(t, greedy, submit(t, greedy, graph))
	c := runDoctor(t, w.server)
	if told := fmt.Sprint(entry.Status.Messages...); !strings.Contains(told, "ran out of system memory") {
		t.Errorf("the job's owner was told %s", told)
	}
	if mainPID(t, w.gpu) != pid {
		t.Error("the agent was restarted with ComfyUI")
	}
	limits := w.gpu.Run(t, "cd /sys/fs/cgroup/system.slice/comfyume.service; cat comfyui/memory.max memory.max; grep -w max memory.events.local")
	var comfyUI, unit, unitHits int64
	if _, err := fmt.Sscanf(limits, "%d\n%d\nmax %d", &comfyUI, &unit, &unitHits); err != nil || comfyUI >= unit {
		t.Errorf("the kernel must limit ComfyUI to less than the whole service, but the limits are %q: %v", limits, err)
	}
	systemd.Report("memory comfyui_mib=%d service_mib=%d service_limit_hits=%d", comfyUI>>20, unit>>20, unitHits)
	return outcome{since, cmp.Or(c.find(warning, "memory|ComfyUI \\("), "(ComfyUI was back before doctor had finished)")}
}
