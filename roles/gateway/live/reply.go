package live

import (
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// ComfyUI replies to POST /prompt before the job starts. Clients learn the job's ID from that
// reply, and many ignore events for an unknown ID, so they would wait forever for a job that ends
// first. Here a job can start first, above all when the reply waits for a GPU to validate it.

// replyHeadStart is how long a client has to read the reply, which travels on another connection.
const replyHeadStart = 20 * time.Millisecond

// maxReplyWait limits the delay if a request stalls. It exceeds the wait for a GPU's validation.
const maxReplyWait = 4 * time.Second

// submission identifies a job and the client that queued it.
type submission struct{ client, prompt string }

// HoldUntilReply delays a job's events on the sockets of the client that is queueing it. Call it
// before the job is committed, and call replied exactly once, whatever the outcome.
func (h *Hub) HoldUntilReply(client string, id jobs.ID) (replied func()) {
	key, sent := submission{client, id.Prompt}, make(chan struct{})
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.audience(id.User)
	a.replies[key] = sent
	release := sync.OnceFunc(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if a.replies[key] == sent { // A repeated request may have replaced it.
			delete(a.replies, key)
		}
		close(sent)
	})
	timer := time.AfterFunc(maxReplyWait, release)
	return func() { timer.Reset(replyHeadStart) }
}

// awaitReply makes a socket's further messages wait, in order, if its client has yet to get the
// reply for this job.
func (a *audience) awaitReply(s *sock, prompt string) {
	if sent := a.replies[submission{s.client, prompt}]; sent != nil {
		s.enqueue(frame{barrier: sent})
	}
}

// holdStatus also delays the queue length that announces a job. A busy client reads first from the
// connection that had data first, and would find the whole job behind that message. ComfyUI's own
// page is exempt, so the previews of its other jobs continue while this one is validated.
func (a *audience) holdStatus(prompt string) {
	for s := range a.socks {
		if sentFeatureFlags := s.came != 0; !sentFeatureFlags {
			a.awaitReply(s, prompt)
		}
	}
}

// markStarted must be called before a socket is sent a job's start.
func (h *Hub) markStarted(s *sock, prompt string) {
	h.audience(s.user).awaitReply(s, prompt)
	s.started[prompt] = true
}

// markHeld exempts a new frame from the congestion limit if it waits for a reply. Otherwise a
// client on a fast connection would lose the job's first previews. The caller holds s.mu.
func (s *sock) markHeld(f *frame) {
	if f.barrier != nil {
		s.barriers = append(s.barriers, f.barrier)
	}
	s.barriers = slices.DeleteFunc(s.barriers, func(barrier <-chan struct{}) bool {
		select {
		case <-barrier:
			return true
		default:
			return false
		}
	})
	if len(s.barriers) > 0 && !s.burstLimitReached() {
		f.held = true
		s.held++
	}
}

// uncountHeld must be called for a frame that leaves the queue. The caller holds s.mu.
func (s *sock) uncountHeld(f frame) {
	if f.held {
		s.held--
	}
}
