package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// PackWorkshopOptions says how a workshop runs a fixture's packs.
type PackWorkshopOptions struct {
	// Preinstalled puts the packs into ComfyUI's custom_nodes folder instead of approving them. That
	// starts one ComfyUI instead of two, but installs no libraries.
	Preinstalled bool
	// GatewayArgs and GPUArgs are further arguments of the two kinds of agent.
	GatewayArgs, GPUArgs []string
}

// PackWorkshop is a gateway and a GPU machine that starts a real ComfyUI with a fixture's packs.
type PackWorkshop struct {
	*Agent        // the gateway
	GPU    *Agent // the GPU machine that was started last
	// Dir contains the folders of all agents, ComfyUI's installation and Share, the shared volume.
	Dir, Share string

	fixture *PackFixture
	options PackWorkshopOptions
	hall    string
}

// StartWorkshop installs the packs as an instructor does, with pack add, approve and allow, and
// waits until their nodes can be used.
func (f *PackFixture) StartWorkshop(t testing.TB, o PackWorkshopOptions) *PackWorkshop {
	t.Helper()
	dir, err := os.MkdirTemp(f.Root, "workshop-")
	must(t, err)
	must(t, os.Chmod(dir, 0o755))
	w := &PackWorkshop{Dir: dir, Share: filepath.Join(dir, "share"), fixture: f, options: o, hall: Hall(t)}
	f.copyComfyUI(t, filepath.Join(dir, "ComfyUI"), o.Preinstalled)
	must(t, os.Mkdir(w.Share, 0o755))
	must(t, os.WriteFile(filepath.Join(w.Share, ".comfyume-share"), nil, 0o644))
	runProgram(t, nil, "cp", "-Rl", f.Models, w.Share)

	state := filepath.Join(dir, "gateway")
	must(t, os.Mkdir(state, 0o700))
	w.Agent = Start(t, Options{
		Roles: "queue,gateway", Hall: w.hall, Name: "gateway", StateDir: state, SharedFrontend: true,
		Args: append([]string{"--pack-registry", f.Server + "/registry.json"}, o.GatewayArgs...),
	})
	if !o.Preinstalled {
		// Approving them before a GPU machine exists builds the environment only once.
		for _, pack := range f.packs {
			w.Command(t, "pack", "add", "file://"+pack.dir)
			w.awaitOutput(t, "waiting for instructor approval", "pack", "show", pack.name)
			w.Command(t, "pack", "approve", pack.name, pack.commit, "--into=common")
		}
	}
	w.StartGPU(t, "gpu-1")
	for _, pack := range f.packs {
		if pack.hasScripts {
			pollSlowly(t, "the scripts of "+pack.name+" can be allowed", func() bool {
				_, err := w.tryCommand(t, "pack", "allow", pack.name)
				return err == nil
			})
		}
	}
	return w
}

// StartGPU adds a GPU machine with the same shared volume, and waits until it takes jobs.
func (w *PackWorkshop) StartGPU(t testing.TB, name string) {
	t.Helper()
	machine := filepath.Join(w.Dir, name)
	must(t, os.Mkdir(machine, 0o755))
	port := FreePort(t)
	for range 20 {
		FreeAddr(t) // Its further ComfyUIs take the next ports.
	}
	gpu := Start(t, Options{
		Roles: "gpu", Hall: w.hall, Name: name, StateDir: filepath.Join(machine, "state"),
		Args: append([]string{
			"--comfyui-dir", filepath.Join(w.Dir, "ComfyUI"), "--comfyui-args=--cpu --disable-api-nodes", "--comfyui-port", port,
			"--share", w.Share, "--models-dir", filepath.Join(w.Share, "models"), "--comfyui-env=HF_HUB_OFFLINE",
		}, w.options.GPUArgs...),
		Env: []string{"HF_HUB_OFFLINE=1", "UV_OVERRIDE=" + libraryList(t), "UV_CACHE_DIR=" + filepath.Join(packCache(t), "uv"), "UV_LINK_MODE=copy"},
	})
	w.GPU = gpu
	t.Cleanup(func() {
		select {
		case <-gpu.exited:
			return
		default:
		}
		if t.Failed() {
			log, err := w.tryCommand(t, "worker", "log", name+"/0", "--lines=150")
			t.Logf("ComfyUI on %s printed (%v):\n%s", name, err, log)
		}
		gpu.Stop(t)
	})
	w.awaitOutput(t, name+"/0 idle", "worker", "ls")
	if !w.options.Preinstalled {
		for _, pack := range w.fixture.packs {
			w.awaitOutput(t, "installed; reload", "pack", "show", pack.name)
		}
	}
}

// Command runs a command of the agent that must succeed, and returns its output.
func (w *PackWorkshop) Command(t testing.TB, args ...string) string {
	t.Helper()
	out, err := w.tryCommand(t, args...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (w *PackWorkshop) tryCommand(t testing.TB, args ...string) (string, error) {
	t.Helper()
	cmd := exec.Command(Binary(t), append(args, "--state-dir="+w.StateDir)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + w.Dir}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// awaitOutput repeats a command until it prints some text, ignoring the padding of columns.
func (w *PackWorkshop) awaitOutput(t testing.TB, text string, args ...string) {
	t.Helper()
	pollSlowly(t, strings.Join(args, " ")+" prints "+text, func() bool {
		out, err := w.tryCommand(t, args...)
		if strings.Contains(out, "disabled because") {
			t.Fatalf("a pack was disabled:\n%s", out)
		}
		return err == nil && strings.Contains(strings.Join(strings.Fields(out), " "), text)
	})
}
