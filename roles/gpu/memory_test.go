package gpu_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

const gib = 1 << 30

// limitedGPU imitates a ComfyUI on a GPU with 80 GiB. An ordinary job needs 50, and crasher more than there is.
type limitedGPU struct {
	*cudaComfyUI
	leaked  atomic.Int64 // GiB that ComfyUI holds until it restarts
	foreign atomic.Int64 // GiB that something else holds
	ram     atomic.Int64 // GiB of system memory
}

func (g *limitedGPU) Restart(why string) { g.leaked.Store(0); g.cudaComfyUI.Restart(why) }
func (g *limitedGPU) free() int64        { return 80 - g.leaked.Load() - g.foreign.Load() }

func (g *limitedGPU) answer(w http.ResponseWriter, id string) {
	g.accept(w, id)
	fits := !strings.Contains(g.body(), "crash") && g.free() >= 50
	g.setQueue(id, "")
	g.say(id, sayStart, sayCached, sayRuns)
	time.AfterFunc(2500*time.Millisecond, func() { // The next job is staged meanwhile.
		if fits {
			g.succeed(id)
		} else {
			g.breaks(id)
		}
	})
}

// withLimitedGPU runs a test with a ComfyUI that the worker can restart, unless edit removes the process.
func withLimitedGPU(t *testing.T, edit func(*gpu.Config), test func(*testing.T, *limitedGPU, *bench)) {
	onEachBackend(t, func(t *testing.T, be backend) {
		g := new(limitedGPU)
		withCUDA(t, be, func(c *cudaComfyUI, cfg *gpu.Config) {
			g.cudaComfyUI, c.prompt, cfg.Process = c, g.answer, g
			c.breaks = func(id string) { c.fail(id, "CUDA error: out of memory") }
			c.stats = func() string {
				const format = `{"system":{"comfyui_version":"9.9","ram_total":%d},"devices":[{"name":"H100","vram_total":%d,"vram_free":%d}]}`
				return fmt.Sprintf(format, g.ram.Load()*gib, int64(80*gib), g.free()*gib)
			}
			if edit != nil {
				edit(cfg)
			}
		}, func(t *testing.T, _ *cudaComfyUI, b *bench) { test(t, g, b) })
	})
}

// failOversizedJobs queues six jobs that are too large, from three people, and waits until they have failed.
func failOversizedJobs(t *testing.T, b *bench, name string) {
	t.Helper()
	for i := range 6 {
		id := b.submit(fmt.Sprint(name, i), crasher, func(c *jobs.Submit) { c.ID.User = cluster.User(fmt.Sprint("user00", 1+i%3)) })
		row := b.after(time.Minute, id)
		if row.State != jobs.Failed || !strings.Contains(row.Failure.Message.Say(), "Use a smaller image") || b.worker.CordonedFor() != "" {
			t.Fatalf("job %d is %s: %+v. Out of service: %q", i, row.State, row.Failure, b.worker.CordonedFor())
		}
	}
}

func (g *limitedGPU) expectRestarts(t *testing.T, want int32) {
	t.Helper()
	if got := g.restarts.Load(); got != want {
		t.Errorf("ComfyUI was restarted %d times, want %d", got, want)
	}
}

func TestOversizedJobsNeverTakeAGPUOutOfService(t *testing.T) {
	for name, c := range map[string]struct {
		prepare  func(*limitedGPU)
		restarts int32
	}{
		"memory is freed":               {func(*limitedGPU) {}, 0},
		"a desktop uses some of it":     {func(g *limitedGPU) { g.foreign.Store(5) }, 0},
		"another program uses a little": {func(g *limitedGPU) { g.foreign.Store(25) }, 1},
		"memory is freed slowly": {func(g *limitedGPU) {
			fail := g.breaks
			g.breaks = func(id string) {
				g.leaked.Store(75)
				time.AfterFunc(8*time.Second, func() { g.leaked.Store(0) })
				fail(id)
			}
		}, 0},
		"each job leaks it all": {func(g *limitedGPU) {
			fail := g.breaks
			g.breaks = func(id string) { g.leaked.Store(75); fail(id) }
		}, 12},
	} {
		t.Run(name, func(t *testing.T) {
			withLimitedGPU(t, nil, func(t *testing.T, g *limitedGPU, b *bench) {
				c.prepare(g)
				failOversizedJobs(t, b, "large-")
				others := submitBystanders(b)
				time.Sleep(time.Minute)
				b.expectUnharmed(others, jobs.Done)
				g.expectRestarts(t, c.restarts)
			})
		})
	}
}

func TestJobThatLeakedMemoryCrowdedOutSucceedsAfterARestart(t *testing.T) {
	withLimitedGPU(t, nil, func(t *testing.T, g *limitedGPU, b *bench) {
		g.leaked.Store(35)
		first, others := b.submit("p-1", thing, nil), submitBystanders(b)
		if row := b.after(2*time.Minute, first); row.State != jobs.Done {
			t.Errorf("the job is %s: %+v", row.State, row.Failure)
		}
		b.expectUnharmed(others, jobs.Done)
		g.expectRestarts(t, 1)
	})
}

func TestGPUIsOutOfServiceOnlyWhileItsMemoryIsTaken(t *testing.T) {
	for name, c := range map[string]struct {
		edit     func(*gpu.Config)
		says     string
		restarts int32
	}{
		"managed":  {nil, "70 GiB of this GPU's 80 GiB stayed in use after ComfyUI was restarted", 2},
		"attached": {func(cfg *gpu.Config) { cfg.Process = nil }, "70 GiB of this GPU's 80 GiB stayed in use after ComfyUI unloaded its models", 0},
	} {
		t.Run(name, func(t *testing.T) {
			withLimitedGPU(t, c.edit, func(t *testing.T, g *limitedGPU, b *bench) {
				for round := range 2 {
					g.foreign.Store(70)
					first, second := b.submit(fmt.Sprint("first-", round), thing, nil), b.submit(fmt.Sprint("second-", round), thing, nil)
					row, s := b.after(time.Hour, first), b.worker.Status()
					if row.State != jobs.Pending || s.Phase != gpu.Cordoned || !strings.Contains(s.Problem, c.says) {
						t.Fatalf("the job is %s, and the GPU is %s: %q", row.State, s.Phase, s.Problem)
					}
					b.expectUnharmed([]jobs.ID{second}, jobs.Pending)

					g.foreign.Store(0)
					if row, s := b.after(20*time.Second, first), b.worker.Status(); row.State != jobs.Done || s.Phase != gpu.Idle {
						t.Fatalf("with the memory free, the job is %s, and the GPU is %s: %q", row.State, s.Phase, s.Problem)
					}
					b.expectUnharmed([]jobs.ID{second}, jobs.Done)
				}
				g.expectRestarts(t, c.restarts)
			})
		})
	}
}

func TestGPUReturnedByHandStaysInService(t *testing.T) {
	withLimitedGPU(t, nil, func(t *testing.T, g *limitedGPU, b *bench) {
		g.foreign.Store(45)
		b.after(time.Minute, b.submit("p-1", crasher, nil))
		if b.worker.CordonedBy(gpu.MemoryTaken) == "" {
			t.Fatal("the GPU is in service")
		}
		b.worker.Uncordon(gpu.MemoryTaken)
		failOversizedJobs(t, b, "large-")
		g.expectRestarts(t, 1)
	})
}

func TestOtherWorkersModelsDoNotTakeAGPUOutOfService(t *testing.T) {
	shared := func(cfg *gpu.Config) { cfg.OthersHoldMemory = func() bool { return true } }
	withLimitedGPU(t, shared, func(t *testing.T, g *limitedGPU, b *bench) {
		b.after(time.Minute, b.submit("p-1", thing, nil))
		if !b.worker.HoldsMemory() {
			t.Error("after a job, the worker holds no memory")
		}
		g.foreign.Store(70)
		failOversizedJobs(t, b, "large-")
		g.expectRestarts(t, 0)
		if b.worker.HoldsMemory() {
			t.Error("the worker still holds memory")
		}
	})
}

func TestSystemMemoryInUseDoesNotTakeAGPUOutOfService(t *testing.T) {
	withLimitedGPU(t, nil, func(t *testing.T, g *limitedGPU, b *bench) {
		g.ram.Store(80)
		g.foreign.Store(70)
		failOversizedJobs(t, b, "large-")
		g.expectRestarts(t, 0)
	})
}
