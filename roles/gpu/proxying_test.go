package gpu_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

// slowProxies returns a worker whose posters of redPicture are not ready until finish is closed.
func slowProxies(t *testing.T, be backend, late bool) (b *bench, began, finish chan struct{}) {
	t.Helper()
	began, finish = make(chan struct{}, 2), make(chan struct{})
	return startSketch(t, be).bench(func(c *gpu.Config) {
		c.LateProxies = func() bool { return late }
		c.Proxies = func(ctx context.Context, _ blob.Store, of files.NewOutput) (files.Proxies, error) {
			if strings.HasPrefix(of.Name, "red") {
				began <- struct{}{}
				select {
				case <-finish:
				case <-ctx.Done():
					return files.Proxies{}, ctx.Err()
				}
			}
			return files.Proxies{Poster: of.Ref}, nil
		}
	}), began, finish
}

func (b *bench) awaitPoster() {
	b.t.Helper()
	b.until("the first job's poster", func() bool {
		f, _ := b.queue.files.File("user007", files.Place{Area: files.Output, Subfolder: "day", Name: "red_00001_.png"})
		return f.Proxies.Poster != ""
	})
}

func TestProxyDoesNotDelayTheNextJob(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		b, began, finish := slowProxies(t, be, true)
		first := b.submit("p-1", redPicture, nil)
		<-began
		b.row(first, "the first job to wait for its poster", func(j jobs.Job) bool { return j.State.Active() })
		second := b.submit("p-2", slow("0.01"), nil)
		if one, two := b.ends(first), b.ends(second); one.State != jobs.Done || two.State != jobs.Done || one.EndNumber > two.EndNumber {
			t.Errorf("the jobs ended %s as number %d and %s as number %d", one.State, one.EndNumber, two.State, two.EndNumber)
		}
		if told := b.queue.types(second); !slices.Contains(told, "executed") {
			t.Errorf("the second job's page was told %v", told)
		}
		if !b.worker.Busy() {
			t.Error("the worker is idle while it makes a poster")
		}
		close(finish)
		b.awaitPoster()
		waitFor(t, "the worker to be idle", func() bool { return !b.worker.Busy() })
	})
}

func TestJobWaitsForItsProxiesWhileAServerIsTooOld(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		b, began, finish := slowProxies(t, be, false)
		first := b.submit("p-1", redPicture, nil)
		<-began
		b.row(b.submit("p-2", slow("0.01"), nil), "the second job to leave the GPU", func(j jobs.Job) bool { return j.GpuDone != 0 })
		if row := b.row(first, "the first job", func(jobs.Job) bool { return true }); row.State.Ended() {
			t.Error("the first job ended before its poster could be attached")
		}
		close(finish)
		b.awaitPoster()
	})
}

func TestFailedJobDoesNotHoldTheGPUForItsProxies(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		var g sharedGPU
		finish := make(chan struct{}, 1)
		configure := func(c *virtualComfyUI, cfg *gpu.Config) {
			g.configure(c, cfg)
			cfg.LateProxies = func() bool { return true }
			cfg.Proxies = func(_ context.Context, _ blob.Store, of files.NewOutput) (files.Proxies, error) {
				for len(finish) == 0 {
					time.Sleep(time.Second)
				}
				return files.Proxies{Poster: of.Ref}, nil
			}
		}
		withVirtualComfyUI(t, be, configure, func(c *virtualComfyUI, b *bench) {
			defer func() { finish <- struct{}{} }()
			b.submit("p-1", thing, nil)
			g.admit <- struct{}{}
			prompt := <-c.prompts
			const failure = `{"prompt_id":"ID","node_id":"1","node_type":"Thing","exception_type":"ValueError","exception_message":"bad","traceback":[],"executed":[],"timestamp":3}`
			c.keep(prompt, `{"prompt":[0,"ID",{},{},["1"]],"outputs":{"1":`+picture+`},"status":{"status_str":"error","completed":false,"messages":[["execution_error",`+failure+`]]}}`)
			c.say(prompt, sayPicture, `{"type":"execution_error","data":`+failure+`}`, sayOver)
			time.Sleep(5 * time.Second)
			if released, converting := len(g.released) > 0, b.worker.Busy(); !released || !converting {
				b.t.Errorf("GPU released = %v, still making the poster = %v", released, converting)
			}
		})
	})
}
