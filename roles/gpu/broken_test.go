package gpu_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

const (
	illegalAccess = "CUDA error: an illegal memory access was encountered"
	crasher       = `{"1":{"class_type":"Thing","inputs":{"filename_prefix":"crash"}}}`
)

// cudaComfyUI imitates a ComfyUI whose CUDA context is lost by the job crasher, until it restarts.
type cudaComfyUI struct {
	*virtualComfyUI
	breaks     func(id string) // how crasher ends
	lostIn     atomic.Int32    // the generation that lost its context
	threadDied atomic.Int32    // the generation that no longer runs prompts
	crashes    atomic.Int32
	tracebacks atomic.Int32
}

func (c *cudaComfyUI) Restart(why string) { c.setQueue("", ""); c.virtualComfyUI.Restart(why) }
func (c *cudaComfyUI) loseContext()       { c.lostIn.Store(int32(c.Generation())) }
func (c *cudaComfyUI) killThread()        { c.threadDied.Store(int32(c.Generation())) }
func (c *cudaComfyUI) lost() bool         { return int(c.lostIn.Load()) == c.Generation() }

func (c *cudaComfyUI) setQueue(running, pending string) {
	item := func(id string) string {
		if id == "" {
			return ""
		}
		return fmt.Sprintf(`[0,%q,{},{},[]]`, id)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = fmt.Sprintf(`{"queue_running":[%s],"queue_pending":[%s]}`, item(running), item(pending))
}

func errorData(typ, message string) string {
	return fmt.Sprintf(`{"prompt_id":"ID","node_id":"1","node_type":"Thing","executed":[],"exception_message":%q,"exception_type":%q,"traceback":[],"timestamp":3}`, message, typ)
}

func (c *cudaComfyUI) keepError(id, message string) {
	c.keep(id, `{"prompt":[0,"ID",{},{},["1"]],"outputs":{},"status":{"status_str":"error","completed":false,"messages":[["execution_error",`+errorData("RuntimeError", message)+`]]},"meta":{}}`)
	c.setQueue("", "")
}

func (c *cudaComfyUI) sayError(id, message string) {
	c.say(id, `{"type":"execution_error","data":`+errorData("RuntimeError", message)+`}`)
}

func (c *cudaComfyUI) fail(id, message string) {
	c.keepError(id, message)
	c.sayError(id, message)
	c.say(id, sayOver)
}

func (c *cudaComfyUI) succeed(id string) {
	c.keep(id, bareEntry)
	c.setQueue("", "")
	c.say(id, sayPicture, saySuccess, sayOver)
}

func (c *cudaComfyUI) answer(w http.ResponseWriter, id string) {
	c.accept(w, id)
	if int(c.threadDied.Load()) == c.Generation() {
		c.setQueue("", id)
		return
	}
	crashes := strings.Contains(c.body(), "crash")
	c.setQueue(id, "")
	c.say(id, sayStart, sayCached, sayRuns)
	time.AfterFunc(2500*time.Millisecond, func() { // The next job is staged meanwhile.
		switch {
		case c.lost():
			c.fail(id, illegalAccess)
		case crashes:
			c.crashes.Add(1)
			c.breaks(id)
		default:
			c.succeed(id)
		}
	})
}

func withCUDA(t *testing.T, be backend, edit func(*cudaComfyUI, *gpu.Config), test func(*testing.T, *cudaComfyUI, *bench)) {
	var c *cudaComfyUI
	withVirtualComfyUI(t, be, func(v *virtualComfyUI, cfg *gpu.Config) {
		c = &cudaComfyUI{virtualComfyUI: v}
		v.prompt = c.answer
		v.unhealthy = func() bool { return c.lost() && c.tracebacks.Add(1) > 0 }
		edit(c, cfg)
	}, func(_ *virtualComfyUI, b *bench) { test(b.t, c, b) })
}

func restartable(c *cudaComfyUI, cfg *gpu.Config) { cfg.Process = c }

func submitBystanders(b *bench) (ids []jobs.ID) {
	for i := range 5 {
		ids = append(ids, b.submit(fmt.Sprint("other-", i), thing, func(c *jobs.Submit) { c.ID.User = "user008" }))
	}
	return ids
}

// after lets virtual time pass, and returns a job's row.
func (b *bench) after(d time.Duration, id jobs.ID) jobs.Job {
	time.Sleep(d)
	synctest.Wait()
	return b.row(id, "its row", func(jobs.Job) bool { return true })
}

func (b *bench) expectUnharmed(ids []jobs.ID, want jobs.State) {
	b.t.Helper()
	for _, id := range ids {
		if row := b.after(0, id); row.State != want || row.Strikes != 0 {
			b.t.Errorf("%s is %s with %d strikes, want %s: %+v\n%q", id, row.State, row.Strikes, want, row.Failure, b.queue.said())
		}
	}
}

func TestLostCUDAContextFailsOnlyTheJobThatCausedIt(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		for name, breaks := range map[string]func(*cudaComfyUI, string){
			"a short job, so that later ones would fail":  func(c *cudaComfyUI, id string) { c.fail(id, illegalAccess) },
			"a long job, whose clean-up kills the thread": func(c *cudaComfyUI, id string) { c.killThread(); c.fail(id, illegalAccess) },
			"the thread dies before the job has ended":    func(c *cudaComfyUI, id string) { c.killThread(); c.sayError(id, illegalAccess) },
			"the thread dies without a word":              func(c *cudaComfyUI, _ string) { c.killThread() },
			"only history has the error":                  func(c *cudaComfyUI, id string) { c.keepError(id, illegalAccess) },
		} {
			t.Run(name, func(t *testing.T) {
				withCUDA(t, be, restartable, func(t *testing.T, c *cudaComfyUI, b *bench) {
					c.breaks = func(id string) { c.loseContext(); breaks(c, id) }
					culprit, others := b.submit("p-1", crasher, nil), submitBystanders(b)
					row := b.after(3*time.Minute, culprit)
					if row.State != jobs.Failed || row.Failure.Type != "gpu_error" || row.Failure.NodeID != "1" || !strings.Contains(row.Failure.Message.Say(), "The GPU failed") {
						t.Errorf("the job that caused it is %s: %+v", row.State, row.Failure)
					}
					if c.crashes.Load() != 2 || c.restarts.Load() != 2 || c.tracebacks.Load() > 10 {
						t.Errorf("%d crashes, %d restarts and %d tracebacks", c.crashes.Load(), c.restarts.Load(), c.tracebacks.Load())
					}
					b.expectUnharmed(others, jobs.Done)
				})
			})
		}
	})
}

func TestComfyUIThatBreaksAfterASuccessfulJobHarmsNobody(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		for name, breaks := range map[string]func(*cudaComfyUI){"lost context": (*cudaComfyUI).loseContext, "dead thread": (*cudaComfyUI).killThread} {
			t.Run(name, func(t *testing.T) {
				withCUDA(t, be, restartable, func(t *testing.T, c *cudaComfyUI, b *bench) {
					c.breaks = func(id string) { breaks(c); c.succeed(id) }
					first, others := b.submit("p-1", crasher, nil), submitBystanders(b)
					b.after(3*time.Minute, first)
					b.expectUnharmed(append(others, first), jobs.Done)
					if c.restarts.Load() != 1 {
						t.Errorf("%d restarts, want 1", c.restarts.Load())
					}
				})
			})
		}
	})
}

func TestOtherErrorsDoNotRestartComfyUI(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		for message, advice := range map[string]string{"CUDA error: out of memory": "ran out of memory", "CUDA error: CUBLAS_STATUS_ALLOC_FAILED": "ran out of memory", "bad size": "bad size"} {
			withCUDA(t, be, restartable, func(t *testing.T, c *cudaComfyUI, b *bench) {
				c.breaks = func(id string) { c.fail(id, message) }
				row := b.after(time.Minute, b.submit("p-1", crasher, nil))
				if row.State != jobs.Failed || !strings.Contains(row.Failure.Message.Say(), advice) || c.restarts.Load() != 0 {
					t.Errorf("%s: %s after %d restarts: %+v", message, row.State, c.restarts.Load(), row.Failure)
				}
			})
		}
	})
}

func TestLongJobSurvivesFailingHealthChecksWhileItWorks(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		for name, silent := range map[string]bool{"it reports progress": false, "the GPU is busy": true} {
			t.Run(name, func(t *testing.T) {
				withCUDA(t, be, func(c *cudaComfyUI, cfg *gpu.Config) {
					cfg.Process, cfg.Working = c, func() bool { return silent }
				}, func(t *testing.T, c *cudaComfyUI, b *bench) {
					c.breaks = func(id string) {
						c.loseContext()
						for range 90 {
							if time.Sleep(20 * time.Second); !silent {
								c.say(id, `{"type":"progress","data":{"value":1,"max":2,"prompt_id":"ID","node":"1"}}`)
							}
						}
						if n := c.tracebacks.Load(); n > 15 {
							t.Errorf("%d tracebacks were added to the log", n)
						}
						c.succeed(id)
					}
					id := b.submit("p-1", crasher, nil)
					b.after(31*time.Minute, id)
					b.expectUnharmed([]jobs.ID{id}, jobs.Done)
				})
			})
		}
	})
}

func TestBrokenAttachedComfyUIIsOutOfServiceUntilRestarted(t *testing.T) {
	withCUDA(t, attachedBackend, func(*cudaComfyUI, *gpu.Config) {}, func(t *testing.T, c *cudaComfyUI, b *bench) {
		c.breaks = func(id string) { c.loseContext(); c.fail(id, illegalAccess) }
		culprit, others := b.submit("p-1", crasher, nil), submitBystanders(b)
		if row := b.after(time.Hour, culprit); row.State != jobs.Failed || !strings.Contains(row.Failure.Message.Say(), illegalAccess) {
			t.Errorf("the job that caused it is %s: %+v", row.State, row.Failure)
		}
		c.cut() // A new connection is not a restart.
		b.after(time.Minute, culprit)
		b.expectUnharmed(others, jobs.Pending)
		if why := b.worker.CordonedFor(); !strings.Contains(why, "Restart ComfyUI") || b.worker.Busy() {
			t.Errorf("the admin is told %q", why)
		}
		c.Restart("by hand")
		b.after(time.Minute, culprit)
		b.expectUnharmed(others, jobs.Done)
	})
}

func TestStagedJobLeavesAnAttachedComfyUIThatHangs(t *testing.T) {
	withCUDA(t, attachedBackend, func(*cudaComfyUI, *gpu.Config) {}, func(_ *testing.T, c *cudaComfyUI, b *bench) {
		c.breaks = func(string) {}
		first, others := b.submit("p-1", crasher, nil), submitBystanders(b)
		b.after(12*time.Minute, first)
		b.expectUnharmed(others, jobs.Pending)
	})
}

func TestJobDoesNotWaitForeverBehindSomeoneElsesPrompt(t *testing.T) {
	withCUDA(t, attachedBackend, func(c *cudaComfyUI, _ *gpu.Config) {
		c.prompt = func(w http.ResponseWriter, id string) { c.setQueue("theirs", id); c.accept(w, id) }
	}, func(t *testing.T, _ *cudaComfyUI, b *bench) {
		id := b.submit("p-1", thing, nil)
		if row := b.after(39*time.Minute, id); row.Epoch != 1 || row.State != jobs.Assigned {
			t.Errorf("it was given up early: %q", b.queue.said())
		}
		if row := b.after(2*time.Minute, id); row.Strikes != 0 || !strings.Contains(row.Reason.Say(), "no progress") || b.worker.CordonedFor() != "" {
			t.Errorf("%d strikes: %q", row.Strikes, b.queue.said())
		}
	})
}

// crawlingDepot never finishes transferring a job's files.
type crawlingDepot struct{ away }

func (*crawlingDepot) Fetch(ctx context.Context, _ jobs.Lease, _ cluster.Ref) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func (d *crawlingDepot) Keep(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	if l == (jobs.Lease{}) {
		return nil
	}
	return d.Fetch(ctx, l, ref)
}

func TestResultWaitsOvernightForASecondServer(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		withCUDA(t, be, func(c *cudaComfyUI, cfg *gpu.Config) {
			cfg.Process, cfg.Depot, cfg.AwaitsSecondCopy = c, &crawlingDepot{}, func() bool { return true }
		}, func(t *testing.T, _ *cudaComfyUI, b *bench) {
			if row := b.after(12*time.Hour, b.submit("p-1", thing, nil)); row.Epoch != 1 || !row.State.Active() {
				t.Errorf("the result was given up: %q", b.queue.said())
			}
		})
	})
}

func TestStagingAndStoringHaveDeadlines(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		const load = `{"1":{"class_type":"LoadImage","inputs":{"image":"a.png"}}}`
		for want, c := range map[string]struct {
			graph string
			limit time.Duration
		}{"input files took too long": {load, 15 * time.Minute}, "results took too long": {thing, 3 * time.Hour}} {
			withCUDA(t, be, func(c *cudaComfyUI, cfg *gpu.Config) { cfg.Process, cfg.Depot = c, &crawlingDepot{} }, func(t *testing.T, _ *cudaComfyUI, b *bench) {
				ref, size := b.put("pixels")
				id := b.submit("p-1", c.graph, func(s *jobs.Submit) {
					if c.graph == load {
						s.Inputs = []jobs.Input{{Value: "a.png", Name: "a.png", Ref: ref, Size: size}}
					}
				})
				requeued := func(d time.Duration) bool {
					b.after(d, id)
					return slices.ContainsFunc(b.queue.said(), func(verb string) bool { return strings.Contains(verb, want) })
				}
				if requeued(c.limit-time.Minute) || !requeued(2*time.Minute) {
					t.Errorf("%q was not reported after %s: %q", want, c.limit, b.queue.said())
				}
			})
		}
	})
}

func TestDynamicVRAMErrorIsHandledAsTheGPUs(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		for message, want := range map[string]struct {
			failure            string
			attempts, restarts int32
		}{
			"Fault failed: 2":              {"gpu_error", 2, 2},
			"VRAM grow failed: 4096 bytes": {"torch.OutOfMemoryError", 1, 0},
		} {
			t.Run(message, func(t *testing.T) {
				var reported atomic.Int32
				withCUDA(t, be, func(c *cudaComfyUI, cfg *gpu.Config) {
					cfg.Process, cfg.DynamicVRAMFailed = c, func(string) { reported.Add(1) }
				}, func(t *testing.T, c *cudaComfyUI, b *bench) {
					c.breaks = func(id string) { c.fail(id, message) }
					row := b.after(3*time.Minute, b.submit("p-1", crasher, nil))
					if row.State != jobs.Failed || row.Failure.Type != want.failure || strings.Contains(row.Failure.Message.Say(), "its settings") {
						t.Errorf("the job is %s: %+v", row.State, row.Failure)
					}
					if c.crashes.Load() != want.attempts || reported.Load() != want.attempts || c.restarts.Load() != want.restarts {
						t.Errorf("%d attempts, %d reports and %d restarts, want %+v", c.crashes.Load(), reported.Load(), c.restarts.Load(), want)
					}
				})
			})
		}
	})
}
