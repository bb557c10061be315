package gpu_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

// restarts is a process that only records why it was restarted.
type restarts struct{ why atomic.Value }

func (r *restarts) Generation() int    { return 1 }
func (r *restarts) Restart(why string) { r.why.Store(why) }

// Saving a video ignores interruption. A restart would drop everyone's models.
func TestStopLetsAWorkingComfyUIFinishItsStep(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s, process := newScripted(t, be), &restarts{}
		setQueue := func(running string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.queue = `{"queue_running":[` + running + `],"queue_pending":[]}`
		}
		var prompts atomic.Int64
		s.view = viewing("picture")
		s.prompt = func(w http.ResponseWriter, id string) {
			s.accept(w, id)
			if prompts.Add(1) == 1 {
				setQueue(`[0,"` + id + `",{},{},["1"]]`)
				s.say(id, sayStart, sayCached, sayRuns)
				return
			}
			s.keep(id, bareEntry)
			s.say(id, sayStart, sayCached, sayRuns, sayPicture, saySuccess, sayOver)
		}
		finishStep := func() bool {
			setQueue("")
			return true
		}
		b := s.bench(func(c *gpu.Config) { c.Process, c.Working, c.Patience.Stop = process, finishStep, 500*time.Millisecond })
		id := b.submit("stopped", thing, nil)
		b.running(id, "1")
		if _, err := b.queue.apply(&jobs.Cancel{IDs: []jobs.ID{id}}); err != nil {
			t.Fatal(err)
		}
		stopped, next := b.ends(id), b.ends(b.submit("next", thing, nil))
		if why := process.why.Load(); stopped.State != jobs.Cancelled || next.State != jobs.Done || why != nil {
			t.Errorf("the jobs are %s and %s, with the restart %v", stopped.State, next.State, why)
		}
	})
}

func TestStopRestartsAHungComfyUI(t *testing.T) {
	for name, working := range map[string]bool{"idle": false, "spinning": true} {
		t.Run(name, func(t *testing.T) {
			onBothBackends(t, func(t *testing.T, be backend) {
				s := startSketch(t, be)
				n := newNurse(s)
				b := s.bench(func(c *gpu.Config) {
					c.Process, c.Working, c.Patience.Stop = n, func() bool { return working }, 20*time.Millisecond
				})
				id := b.submit("hung", failing("hang"), nil)
				b.running(id, "2")
				if _, err := b.queue.apply(&jobs.Cancel{IDs: []jobs.ID{id}}); err != nil {
					t.Fatal(err)
				}
				if next := b.ends(b.submit("next", redPicture, nil)); next.State != jobs.Done || !strings.Contains(n.said(), "failed to stop") {
					t.Errorf("the next job is %s, after the restart %q", next.State, n.said())
				}
			})
		})
	}
}
