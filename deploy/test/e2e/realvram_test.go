//go:build real && linux

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// fakeGPU is a 24 GiB card behind a stand-in for nvidia-smi. The test's nodes say what they would use of it.
type fakeGPU struct {
	t   *testing.T
	csv string

	mu                     sync.Mutex
	held                   map[string]int // GiB by process
	running                map[string]bool
	mostUsed, mostTogether int
}

const fakeGPUGiB = 24

func newGPUTimeFixture(t *testing.T) *e2e.PackFixture {
	t.Helper()
	fixture := e2e.NewPackFixture(t)
	fixture.AddPack(t, "testdata/packs/gpu_time_nodes", e2e.Patch{File: "__init__.py", Old: "http://server.invalid", New: fixture.Server})
	return fixture
}

func installFakeGPU(t *testing.T, fixture *e2e.PackFixture) *fakeGPU {
	t.Helper()
	dir := t.TempDir()
	g := &fakeGPU{t: t, csv: filepath.Join(dir, "gpu.csv"), held: map[string]int{}, running: map[string]bool{}}
	if err := os.WriteFile(filepath.Join(dir, "nvidia-smi"), fmt.Appendf(nil, "#!/bin/sh\nexec cat '%s'\n", g.csv), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	g.publish()
	fixture.Routes.Handle("GET /vram", g)
	return g
}

func (g *fakeGPU) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	pid := r.FormValue("pid")
	g.held[pid], _ = strconv.Atoi(r.FormValue("gib"))
	g.running[pid] = r.FormValue("running") == "True"
	g.publish()
}

// publish writes the answer to --query-gpu with --format=csv,noheader,nounits, which gives memory in MiB.
func (g *fakeGPU) publish() {
	used, together := 1, 0
	for pid, gib := range g.held {
		if used += gib; g.running[pid] {
			together++
		}
	}
	g.mostUsed, g.mostTogether = max(g.mostUsed, used), max(g.mostTogether, together)
	row := fmt.Appendf(nil, "0, NVIDIA L4, %d, %d, %d, 0, 40\n", fakeGPUGiB<<10, used<<10, max(0, fakeGPUGiB-used)<<10)
	if err := os.WriteFile(g.csv+".new", row, 0o600); err != nil {
		g.t.Error(err)
	}
	if err := os.Rename(g.csv+".new", g.csv); err != nil {
		g.t.Error(err)
	}
}

// expect checks how many jobs have run together since the last call, and that they fitted.
func (g *fakeGPU) expect(what string, together int) {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mostTogether != together || g.mostUsed > fakeGPUGiB {
		g.t.Errorf("%s: %d ran together, want %d; they used %d of %d GiB", what, g.mostTogether, together, g.mostUsed, fakeGPUGiB)
	}
	g.mostUsed, g.mostTogether = 0, 0
}

func TestRealJobsShareAGPUOnlyIfTheyFit(t *testing.T) {
	const small, large = 8, 18
	fixture := newGPUTimeFixture(t)
	gpu := installFakeGPU(t, fixture)
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true, GPUArgs: []string{"--comfyui-args=--disable-api-nodes", "--workers-per-gpu=2"}})
	awaitIdleGPUs(t, workshop.Agent, 2)
	c, seed := workshop.Client("user001"), 0
	run := func(reason string, sizes ...int) {
		var ids []string
		for _, gib := range sizes {
			seed++
			ids = append(ids, mustSubmitJob(t, c, e2e.Graph{"hold": graphNode("HoldVRAM", nodeInputs{"gib": gib, "seconds": 4, "seed": seed})}, ""))
		}
		e2e.Until(t, jobDeadline, "the queue says "+reason, func() bool { return strings.Contains(site(t, workshop.Agent, "/api/status"), reason) })
		for _, id := range ids {
			awaitSuccess(t, c, id)
		}
	}
	run("Waiting for a whole GPU", small, large)
	gpu.expect("unmeasured jobs", 1)
	run("", small, small)
	gpu.expect("small jobs", 2)
	run("Waiting for another job to free GPU memory", small, large, small)
	gpu.expect("a large job between small ones", 1)
}
