package live

import (
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/replies"
)

// readType returns the type of the next message, which must be short enough for a two-byte header.
func readType(t *testing.T, conn net.Conn) string {
	t.Helper()
	var header [2]byte
	if _, err := io.ReadFull(conn, header[:]); err != nil {
		t.Fatal(err)
	}
	body := make([]byte, header[1])
	if _, err := io.ReadFull(conn, body); err != nil {
		t.Fatal(err)
	}
	message, err := events.ParseMessage(body)
	if err != nil {
		t.Fatal(err)
	}
	return message.Type
}

func TestEventsWaitForTheReply(t *testing.T) {
	job := jobs.Job{ID: jobs.ID{User: "ann", Prompt: "p1"}, ClientID: "tab", State: jobs.Done, Started: 1}
	starts := map[string]func(*Hub, *sock){
		"from the worker": func(h *Hub, _ *sock) {
			h.relay(h.audience("ann"), &job, false, jobs.Event{Job: job.ID, Type: events.TypeExecutionStart, Text: events.ExecutionStart("p1", 1).Encode()})
		},
		"replayed": func(h *Hub, s *sock) { h.recount(s, &live{job: job}) },
		"with the job's end": func(h *Hub, _ *sock) {
			h.finish(h.audience("ann"), &job, nil, nil, events.Status(0, ""), map[*sock]bool{})
		},
	}
	for name, tt := range map[string]struct {
		client           string
		id               jobs.ID
		replyAfter, want time.Duration
	}{
		"same client and job": {"tab", job.ID, time.Second, time.Second + replies.HeadStart},
		"stalled request":     {"tab", job.ID, 10 * time.Second, replies.MaxWait},
		"another client":      {"script", job.ID, time.Second, 0},
		"another job":         {"tab", jobs.ID{User: "ann", Prompt: "p2"}, time.Second, 0},
		"another user":        {"tab", jobs.ID{User: "bob", Prompt: "p1"}, time.Second, 0},
	} {
		for source, start := range starts {
			t.Run(name+", start "+source, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h, begin := New(Config{Now: time.Now}), time.Now()
					s, client := alone(t)
					time.AfterFunc(tt.replyAfter, h.HoldUntilReply(tt.client, tt.id))
					h.mu.Lock()
					h.audience("ann").socks[s] = true
					s.send(events.Status(1, ""))
					start(h, s)
					s.send(events.ExecutionSuccess("p1", 2))
					h.mu.Unlock()

					if got := readType(t, client); got != events.TypeStatus || time.Since(begin) != 0 {
						t.Errorf("got %s after %v, want the earlier status at once", got, time.Since(begin))
					}
					got := []string{readType(t, client)}
					if waited := time.Since(begin); waited != tt.want {
						t.Errorf("the start arrived after %v, want %v", waited, tt.want)
					}
					if got = append(got, readType(t, client)); !slices.Equal(got, []string{events.TypeExecutionStart, events.TypeExecutionSuccess}) {
						t.Errorf("got %v, want the start and then the end", got)
					}
					time.Sleep(tt.replyAfter + time.Second)
					h.mu.Lock()
					defer h.mu.Unlock()
					if h.cfg.Replies.Pending(tt.client, tt.id) != nil {
						t.Error("the reply is still pending")
					}
				})
			})
		}
	}
}

func TestOnlyProgramsWaitForTheQueueLength(t *testing.T) {
	for flagsSentAt, want := range map[int64]time.Duration{0: replies.HeadStart, 1: 0} {
		synctest.Test(t, func(t *testing.T) {
			h, begin := New(Config{}), time.Now()
			s, client := alone(t)
			a := h.audience("ann")
			a.socks[s], s.came = true, flagsSentAt
			replied := h.HoldUntilReply("tab", jobs.ID{User: "ann", Prompt: "p1"})
			h.holdStatus(a, "p1")
			s.send(events.Status(1, ""))
			replied()
			if readType(t, client); time.Since(begin) != want {
				t.Errorf("the status arrived after %v, want %v", time.Since(begin), want)
			}
		})
	}
}
