package gpu_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

func TestJobThatExhaustsSystemMemoryIsRetriedOnceThenFails(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := startSketch(t, be)
		n := newNurse(s)
		b := s.bench(func(c *gpu.Config) { c.Process, c.KilledForMemory = n, func(int) bool { return true } })
		id := b.submit("p-1", failing("hang"), nil)
		for strikes := range uint8(2) {
			b.row(id, "the job to run", func(j jobs.Job) bool { return j.State == jobs.Running && j.Strikes == strikes })
			n.Restart("killed")
			n.busy.Wait()
		}
		row := b.ends(id)
		if row.State != jobs.Failed || !strings.Contains(row.Failure.Message.Say(), "ran out of system memory") {
			t.Errorf("%s: %+v", row.State, row.Failure)
		}
		if said := strings.Join(b.queue.said(), "\n"); !strings.Contains(said, "requeue strike=true ComfyUI ran out of system memory") {
			t.Errorf("the first attempt was not explained:\n%s", said)
		}
		if next := b.ends(b.submit("p-2", redPicture, nil)); next.State != jobs.Done {
			t.Errorf("the next job is %s", next.State)
		}
	})
}

func TestFailureNamesChmodWhenComfyUICannotReadAModel(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		for _, c := range []struct {
			message      string
			denied, want bool
		}{
			{"No such file or directory: /models/loras/old.safetensors", true, true},
			{"No such file or directory: /models/loras/old.safetensors", false, false},
			{"[Errno 13] Permission denied: '/models/loras/old.safetensors'", false, true},
			{"[Errno 13] Permission denied: '/etc/other'", true, false},
		} {
			s := newScripted(t, be)
			s.info = `{"Thing":{"input":{"required":{"name":[["old.safetensors"]]}},"output":[],"output_node":true}}`
			s.failWith(c.message)
			b := s.bench(func(cfg *gpu.Config) { cfg.ModelDenied = func(string) bool { return c.denied } })
			row := b.ends(b.submit("p-1", thing, func(c *jobs.Submit) { c.Models = []string{"old.safetensors"} }))
			if got := row.Failure.Message.Say(); strings.Contains(got, "chmod") != c.want || row.Failure.NodeID != "1" {
				t.Errorf("%s (denied %v): got %q", c.message, c.denied, got)
			}
		}
	})
}

// stalledDepot blocks like a file system call: it ignores its context.
type stalledDepot struct {
	away
	entered atomic.Bool
	resume  chan struct{}
}

func (d *stalledDepot) Fetch(context.Context, jobs.Lease, cluster.Ref) error {
	d.entered.Store(true)
	<-d.resume
	return nil
}

func TestJobBlockedWhileStagingIsRequeuedAndRunsLater(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		d := &stalledDepot{resume: make(chan struct{})}
		b := startSketch(t, be).bench(func(c *gpu.Config) { c.Depot = d })
		resume := sync.OnceFunc(func() { close(d.resume) })
		defer resume()
		ref, size := b.put(pngOf(t))
		id := b.submit("p-1", `{"1":{"class_type":"LoadImage","inputs":{"image":"a.png"}},"2":{"class_type":"PreviewImage","inputs":{"images":["1",0]}}}`, func(c *jobs.Submit) {
			c.Inputs = []jobs.Input{{Value: "a.png", Name: "a.png", Ref: ref, Size: size}}
		})
		waitFor(t, "staging to block", d.entered.Load)
		b.worker.RequeueBlocked(t.Context(), time.Hour, jobs.Because(jobs.WhyVolumeStalled))
		b.row(id, "the job to be requeued", func(j jobs.Job) bool { return j.State == jobs.Pending })
		if b.worker.Busy() {
			t.Error("the abandoned job still keeps the machine from being idle")
		}
		resume()
		if row := b.ends(id); row.State != jobs.Done || row.Strikes != 0 {
			t.Errorf("%s after %d strikes: %+v", row.State, row.Strikes, row.Failure)
		}
	})
}

func TestRunningJobIsRequeuedInAStallOnlyIfSilentAndIdle(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := startSketch(t, be)
		var working atomic.Bool
		b := s.bench(func(c *gpu.Config) {
			c.Process, c.Working, c.Patience.Stop = newNurse(s), working.Load, 50*time.Millisecond
		})
		id := b.submit("p-1", failing("hang"), nil)
		b.running(id, "2")
		b.worker.Cordon("stall", "The volume has stalled.")
		reason := jobs.Because(jobs.WhyVolumeStalled)
		b.worker.RequeueBlocked(t.Context(), time.Hour, reason)
		working.Store(true)
		b.worker.RequeueBlocked(t.Context(), 0, reason)
		if !b.worker.Busy() {
			t.Fatal("a job that is making progress was requeued")
		}
		working.Store(false)
		waitFor(t, "the job to be requeued", func() bool {
			b.worker.RequeueBlocked(t.Context(), 0, reason)
			return !b.worker.Busy()
		})
		row := b.row(id, "the job to wait", func(j jobs.Job) bool { return j.State == jobs.Pending })
		// A claim that was open during the cordon can take the job and return it with another reason.
		if log := b.queue.log(); row.Strikes != 0 || !slices.Contains(log, "requeue strike=false "+reason.Say()) {
			t.Errorf("%d strikes; the queue was told %q", row.Strikes, log)
		}
	})
}

// failWith makes every job end with an exception in its only node.
func (s *scripted) failWith(message string) {
	failure := fmt.Sprintf(`{"prompt_id":"ID","node_id":"1","node_type":"Thing","executed":[],"exception_message":%q,"exception_type":"OSError","traceback":[],"timestamp":3}`, message)
	s.prompt = func(w http.ResponseWriter, id string) {
		s.accept(w, id)
		s.keep(id, `{"prompt":[0,"ID",{},{},["1"]],"outputs":{},"status":{"status_str":"error","completed":false,"messages":[["execution_error",`+failure+`]]},"meta":{}}`)
		s.say(id, sayStart, sayRuns, `{"type":"execution_error","data":`+failure+`}`, sayOver)
	}
}

// The first message is PyAV 18's, and the second that of ComfyUI 0.29 and 0.33.
func TestOddFrameSizeIsExplained(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		for message, want := range map[string]bool{
			`[Errno 542398533] Generic error in an external library: 'avcodec_open2("libx264", {})'`: true,
			"H.264 output requires even dimensions, got 385x217":                                     true,
			`[Errno 542398533] Generic error in an external library: 'avcodec_open2("libopus", {})'`: false,
		} {
			s := newScripted(t, be)
			s.info = `{"Thing":{"input":{"required":{"name":[["old.safetensors"]]}},"output":[],"output_node":true}}`
			s.failWith(message)
			b := s.bench(func(*gpu.Config) {})
			row := b.ends(b.submit("p-1", thing, nil))
			if got := row.Failure.Message.Say(); strings.HasPrefix(got, "Width and height must be even") != want || row.Failure.NodeID != "1" {
				t.Errorf("%s: got %q", message, got)
			}
		}
	})
}

func TestNaNAudioBlamesTheModel(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := newScripted(t, be)
		s.info = `{"Thing":{"input":{"required":{"name":[["old.safetensors"]]}},"output":[],"output_node":true}}`
		s.failWith("Invalid argument: 'avcodec_send_frame()' returned 22") // from PyAV 18
		b := s.bench(func(*gpu.Config) {})
		if f := b.ends(b.submit("p-1", thing, nil)).Failure; !strings.Contains(f.Message.Say(), "the model produced invalid values") || f.NodeType != "" {
			t.Errorf("got %+v", f)
		}
	})
}
