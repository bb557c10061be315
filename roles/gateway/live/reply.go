package live

import (
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// ComfyUI replies to POST /prompt before the job starts. Clients learn the job's ID from that
// reply, and many ignore events for an unknown ID, so they would wait forever for a job that ends
// first. Here a job can start first, above all when the reply waits for a GPU to validate it.

// replyHeadStart is how long a client has to read the reply, which travels on another connection.
const replyHeadStart = 20 * time.Millisecond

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
	release := func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if a.replies[key] == sent { // A repeated request may have replaced it.
			delete(a.replies, key)
		}
		close(sent)
	}
	return func() { time.AfterFunc(replyHeadStart, release) }
}

// markStarted records that a socket is about to be sent a job's start. If its client is still
// waiting for that job's reply, everything from here on waits too, so the order is kept.
func (h *Hub) markStarted(s *sock, prompt string) {
	if sent := h.audience(s.user).replies[submission{s.client, prompt}]; sent != nil && !s.started[prompt] {
		s.enqueue(frame{barrier: sent})
	}
	s.started[prompt] = true
}

// waitAtBarrier blocks a socket's writer until the barrier opens, for at most maxHoldTime.
func waitAtBarrier(barrier <-chan struct{}) {
	select {
	case <-barrier:
	case <-time.After(maxHoldTime):
	}
}
