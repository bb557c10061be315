package gpu_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

// sharedGPU admits one job for each value sent to admit.
type sharedGPU struct {
	admit    chan struct{}
	released chan bool

	provisional bool // set before released receives false
}

func (g *sharedGPU) Release(complete bool) { g.released <- complete }
func (g *sharedGPU) OutOfMemory() bool     { return true }

func (g *sharedGPU) ReleaseProvisional() {
	g.provisional = true
	g.Release(false)
}

func (g *sharedGPU) configure(_ *virtualComfyUI, cfg *gpu.Config) {
	g.admit, g.released = make(chan struct{}), make(chan bool, 10)
	cfg.AdmitToGPU = func(ctx context.Context, _ *jobs.Job) (gpu.VRAMUse, error) {
		select {
		case <-g.admit:
			return g, nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func TestJobKeepsItsLeaseWhileWaitingForGPUMemoryAndCanBeCancelled(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		withVirtualComfyUI(t, be, new(sharedGPU).configure, func(c *virtualComfyUI, b *bench) {
			job := b.submit("p-1", thing, nil)
			time.Sleep(time.Minute)
			if len(c.prompts) > 0 || !b.renewedWithin(2*time.Second) {
				b.t.Fatal("the job was sent, or its lease was not renewed")
			}
			if _, err := b.queue.apply(&jobs.Cancel{IDs: []jobs.ID{job}}); err != nil {
				b.t.Fatal(err)
			}
			if row := b.ends(job); row.State != jobs.Cancelled {
				b.t.Errorf("the job is %s", row.State)
			}
		})
	})
}

func TestOnlyAnUncachedRunCountsAsAMeasurement(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		const graph = `{"1":{"class_type":"Thing","inputs":{"images":["2",0],"positive":["3",0],"negative":["4",0]}},"2":{"class_type":"VAEDecode","inputs":{}},
		"3":{"class_type":"CLIPTextEncode","inputs":{}},"4":{"class_type":"CLIPTextEncode","inputs":{}}}`
		for cached, want := range map[string]bool{`[]`: true, `["2"]`: false, `["4"]`: true, `["3","4"]`: false, `["2","3","4"]`: false} {
			var g sharedGPU
			withVirtualComfyUI(t, be, g.configure, func(c *virtualComfyUI, b *bench) {
				b.submit("p-1", graph, nil)
				g.admit <- struct{}{}
				prompt := <-c.prompts
				c.say(prompt, strings.Replace(sayCached, "[]", cached, 1))
				synctest.Wait()
				c.finish(prompt, sayPicture, saySuccess, sayOver)
				if got := <-g.released; got != want {
					b.t.Errorf("with %s cached, complete = %v", cached, got)
				}
				if g.provisional != (cached == `["3","4"]`) {
					b.t.Errorf("with %s cached, provisional = %v", cached, g.provisional)
				}
			})
		}
	})
}

func TestJobThatRanOutOfSharedMemoryIsRequeuedWithoutAStrike(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		var g sharedGPU
		withVirtualComfyUI(t, be, g.configure, func(c *virtualComfyUI, b *bench) {
			job := b.submit("p-1", thing, nil)
			g.admit <- struct{}{}
			prompt := <-c.prompts
			const failure = `{"prompt_id":"ID","node_id":"1","node_type":"Thing","exception_type":"torch.OutOfMemoryError","exception_message":"CUDA out of memory","traceback":[],"executed":[],"timestamp":3}`
			c.keep(prompt, `{"prompt":[0,"ID",{},{},["1"]],"outputs":{},"status":{"status_str":"error","completed":false,"messages":[["execution_error",`+failure+`]]}}`)
			c.say(prompt, `{"type":"execution_error","data":`+failure+`}`, sayOver)
			row := b.row(job, "a second attempt", func(j jobs.Job) bool { return j.Epoch == 2 || j.State.Ended() })
			if complete := <-g.released; complete || row.Epoch != 2 || row.Strikes != 0 {
				b.t.Errorf("complete = %v, row %+v", complete, row)
			}
		})
	})
}

func TestJobIsLoadingUntilItsNodeHasFinishedAStep(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		withVirtualComfyUI(t, be, attached, func(c *virtualComfyUI, b *bench) {
			b.submit("p-1", thing, func(s *jobs.Submit) { s.Models, s.Form = []string{"wan.safetensors"}, "form" })
			prompt := <-c.prompts
			expect := func(running, loading bool) {
				b.t.Helper()
				synctest.Wait()
				if r, ok := b.worker.Render(); ok != running || r.Loading != loading {
					b.t.Errorf("got %+v, %v", r, ok)
				}
			}
			expect(true, true)
			c.say(prompt, `{"type":"progress","data":{"value":1,"max":20,"prompt_id":"ID","node":"1"}}`)
			expect(true, false)
			c.say(prompt, strings.ReplaceAll(sayRuns, `"1"`, `"2"`))
			expect(true, true)
			c.finish(prompt, sayPicture, saySuccess, sayOver)
			expect(false, false)
		})
	})
}
