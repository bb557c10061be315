package gpu_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

// The connection belongs to the next job as soon as a job's last event arrives. The finished job
// must not replace it, even if its own status check is still failing.
func TestJobThatEndsWhileReconnectingKeepsTheConnection(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		withVirtualComfyUI(t, be, attached, func(c *virtualComfyUI, b *bench) {
			job, prompt := b.submit("p-1", thing, nil), <-c.prompts
			time.Sleep(100 * time.Millisecond)

			dials := make(chan int, 1)
			c.mu.Lock()
			c.failQueue = func() {
				c.keep(prompt, bareEntry)
				c.mu.Lock()
				c.queue = `{"queue_running":[],"queue_pending":[]}`
				c.mu.Unlock()
				c.say(prompt, sayPicture, saySuccess, sayOver)
				time.Sleep(time.Second)
				c.mu.Lock()
				defer c.mu.Unlock()
				dials <- c.dials
			}
			c.mu.Unlock()
			c.cut()

			if row := b.ends(job); row.State != jobs.Done || row.Strikes != 0 {
				t.Fatalf("the job is %v with %d strikes, want done with none", row.State, row.Strikes)
			}
			before := <-dials
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.dials != before {
				t.Errorf("the worker opened %d connections after the job had ended", c.dials-before)
			}
		})
	})
}

func TestNewModelsAreListedAfterASilentJob(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		var listings atomic.Int32
		countListings := func(c *virtualComfyUI, _ *gpu.Config) { c.reading = func() { listings.Add(1) } }
		withVirtualComfyUI(t, be, countListings, func(c *virtualComfyUI, b *bench) {
			job, prompt := b.submit("p-1", thing, nil), <-c.prompts
			before := listings.Load()
			b.worker.Relist()
			time.Sleep(2 * time.Minute) // The worker renews its connection meanwhile.
			c.keep(prompt, bareEntry)
			c.mu.Lock()
			c.queue = `{"queue_running":[],"queue_pending":[]}`
			c.mu.Unlock()
			c.say(prompt, sayPicture, saySuccess, sayOver)
			b.ends(job)
			time.Sleep(15 * time.Second)
			if listings.Load() == before {
				t.Error("ComfyUI's models haven't been listed again")
			}
		})
	})
}
