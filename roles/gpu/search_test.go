package gpu_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu"
)

// quick asks after 100 ms of silence.
func quick(c *gpu.Config) { c.Patience.Silence = 100 * time.Millisecond }

// finish ends a prompt: whoever asks finds it in history when its last word was sent.
func (s *scripted) finish(id string, messages ...string) {
	said, entry := s.fill(strings.Join(messages, "\n"), id), s.fill(bareEntry, id)
	s.mu.Lock()
	defer s.mu.Unlock()
	for m := range strings.SplitSeq(said, "\n") {
		s.write(1, []byte(m))
	}
	s.history[id] = entry
	s.queue = `{"queue_running":[],"queue_pending":[]}`
}

// runs makes the queue show a prompt as running.
func (s *scripted) runs(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = `{"queue_running":[[0,"` + id + `",{},{},[]]],"queue_pending":[]}`
}

func (s *scripted) dialled() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dials
}

// TestSecondSocketMadeAWorkerDeaf is a socket that came under the worker's name and
// went: ComfyUI told nobody any more, and each job lasted ten seconds longer.
func TestSecondSocketMadeAWorkerDeaf(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := newScripted(t, be)
		s.view = viewing("picture")
		var names []string
		s.prompt = func(w http.ResponseWriter, id string) {
			var body struct {
				Client string `json:"client_id"`
			}
			if err := json.Unmarshal([]byte(s.body()), &body); err != nil {
				t.Error(err)
			}
			names = append(names, body.Client)
			before := s.dialled()
			s.deafen() // not between the jobs, where the worker connects again at any moment
			s.runs(id)
			s.accept(w, id)
			s.say(id, sayStart, sayCached)
			go func() {
				waitFor(t, "another connection", func() bool { return s.dialled() > before })
				s.finish(id, sayRuns, sayPicture, saySuccess, sayOver)
			}()
		}
		b := s.bench(quick)
		waitFor(t, "the worker to be idle", func() bool { return b.worker.Status().Phase == gpu.Idle })
		for i := range 2 {
			id := b.submit(fmt.Sprintf("p-%d", i), thing, nil)
			if row := b.ends(id); row.State != jobs.Done || row.Strikes != 0 {
				t.Fatalf("row %+v", row)
			}
			if got := b.queue.types(id); !slices.Contains(got, events.TypeExecuting) || !slices.Contains(got, events.TypeExecuted) {
				t.Errorf("a page heard %v", got)
			}
		}
		if b.worker.Missed() != 2 {
			t.Errorf("noticed %d times", b.worker.Missed())
		}
		if names[0] == names[1] {
			t.Error("the next job went under a name that somebody knows")
		}
	})
}

// What happened while nobody heard is told when the connection stands again.
func TestNodeThatBeganUnheardIsTold(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := newScripted(t, be)
		s.view = viewing("picture")
		s.prompt = func(w http.ResponseWriter, id string) {
			before := s.dialled()
			s.runs(id)
			s.accept(w, id)
			s.say(id, sayStart, sayCached, sayRuns)
			s.mu.Lock()
			s.greeting = `{"type":"executing","data":{"node":"2"}}`
			s.mu.Unlock()
			s.deafen()
			go func() {
				waitFor(t, "another connection", func() bool { return s.dialled() > before })
				s.finish(id, saySuccess, sayOver)
			}()
		}
		b := s.bench(quick)
		id := b.submit("p-1", thing, nil)
		if row := b.ends(id); row.State != jobs.Done {
			t.Fatalf("row %+v", row)
		}
		told := b.queue.told(id, events.TypeExecuting)
		if len(told) != 2 || !strings.Contains(string(told[1].Text), `"node":"2"`) || !strings.Contains(string(told[1].Text), `"prompt_id":"p-1"`) {
			t.Errorf("told of %d nodes: %+v", len(told), told)
		}
		if b.worker.Missed() != 1 {
			t.Errorf("noticed %d times", b.worker.Missed())
		}
	})
}

// So is it when steps of one node were missed: only their numbers show it.
func TestStepsThatNobodyHeardAreNoticed(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := newScripted(t, be)
		s.view = viewing("picture")
		step := func(n int) string {
			return fmt.Sprintf(`{"type":"progress","data":{"value":%d,"max":9,"prompt_id":"ID","node":"1"}}`, n)
		}
		s.prompt = func(w http.ResponseWriter, id string) {
			before := s.dialled()
			s.mu.Lock()
			s.greeting = `{"type":"executing","data":{"node":"1"}}`
			s.mu.Unlock()
			s.runs(id)
			s.accept(w, id)
			s.say(id, sayStart, sayCached, sayRuns, step(1), step(2))
			s.deafen()
			go func() {
				waitFor(t, "another connection", func() bool { return s.dialled() > before })
				s.finish(id, step(6), step(7), saySuccess, sayOver)
			}()
		}
		b := s.bench(quick)
		if row := b.ends(b.submit("p-1", thing, nil)); row.State != jobs.Done || b.worker.Missed() != 1 {
			t.Errorf("row %+v, noticed %d times", row, b.worker.Missed())
		}
	})
}

// A job that ended without a word ends for its user, too.
func TestJobThatEndsUnheard(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := newScripted(t, be)
		s.view = viewing("picture")
		s.prompt = func(w http.ResponseWriter, id string) {
			s.accept(w, id)
			s.say(id, sayStart, sayCached, sayRuns)
			s.deafen()
			s.keep(id, bareEntry)
		}
		b := s.bench(quick)
		id := b.submit("p-1", thing, nil)
		if row := b.ends(id); row.State != jobs.Done || row.Outputs != 1 || b.worker.Missed() != 1 {
			t.Errorf("row %+v, noticed %d times", row, b.worker.Missed())
		}
	})
}

// A node that says nothing while it works is no fault of the connection.
func TestSilentNodeIsNotCalledDeaf(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		s := newScripted(t, be)
		s.view = viewing("picture")
		s.prompt = func(w http.ResponseWriter, id string) {
			before := s.dialled()
			s.mu.Lock()
			s.greeting = `{"type":"executing","data":{"node":"1"}}`
			s.mu.Unlock()
			s.runs(id)
			s.accept(w, id)
			s.say(id, sayStart, sayCached, sayRuns)
			go func() {
				waitFor(t, "three more connections", func() bool { return s.dialled() > before+2 })
				s.finish(id, sayPicture, saySuccess, sayOver)
			}()
		}
		b := s.bench(quick)
		id := b.submit("p-1", thing, nil)
		if row := b.ends(id); row.State != jobs.Done || b.worker.Missed() != 0 {
			t.Errorf("row %+v, noticed %d times", row, b.worker.Missed())
		}
		if told := b.queue.told(id, events.TypeExecuting); len(told) != 1 {
			t.Errorf("told %d times that one node runs", len(told))
		}
	})
}

// TestRefusalHeldUpTheNextPerson is a workflow that ComfyUI refused: its worker read
// everything anew, and everybody waited for that.
func TestRefusalHeldUpTheNextPerson(t *testing.T) {
	s := newScripted(t, attachedBackend) // With workspaces, lists can only be read between jobs.
	s.view = viewing("picture")
	s.prompt = func(w http.ResponseWriter, id string) {
		if strings.Contains(string(s.sent()), `"bad"`) {
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, `{"error":{"type":"prompt_outputs_failed_validation","message":"no","details":"","extra_info":{}},"node_errors":{}}`)
			return
		}
		s.accept(w, id)
		s.keep(id, bareEntry)
		s.say(id, sayStart, sayCached, sayRuns, sayPicture, saySuccess, sayOver)
	}
	asked, answer := make(chan struct{}, 10), make(chan struct{})
	s.reading = func() {
		asked <- struct{}{}
		<-answer
	}
	b := s.bench(func(c *gpu.Config) { c.Patience.Refresh = time.Second })
	<-asked
	answer <- struct{}{}
	defer close(answer)
	waitFor(t, "the worker to be idle", func() bool { return b.worker.Status().Phase == gpu.Idle })
	for i := range 5 {
		if row := b.ends(b.submit(fmt.Sprintf("bad-%d", i), `{"1":{"class_type":"Thing","inputs":{"x":"bad"}}}`, nil)); row.State != jobs.Failed {
			t.Fatalf("row %+v", row)
		}
	}
	<-asked // it is read anew, and that lasts
	if row := b.ends(b.submit("good", thing, nil)); row.State != jobs.Done {
		t.Fatalf("row %+v", row)
	}
	if p := b.worker.Status().Phase; !p.Takes() {
		t.Errorf("meanwhile the worker is %q", p)
	}
	if len(asked) != 0 {
		t.Error("five refusals made it read more than once")
	}
}
