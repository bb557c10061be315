package live

import (
	"slices"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// HoldUntilReply delays a job's events on the sockets of the client that is queueing it. Call it
// before the job is committed, and call replied exactly once, whatever the outcome.
func (h *Hub) HoldUntilReply(client string, id jobs.ID) (replied func()) {
	return h.cfg.Replies.Hold(client, id)
}

// awaitReply makes a socket's further messages wait, in order, if its client has yet to get the
// reply for this job.
func (h *Hub) awaitReply(s *sock, prompt string) {
	if sent := h.cfg.Replies.Pending(s.client, jobs.ID{User: s.user, Prompt: prompt}); sent != nil {
		s.enqueue(frame{barrier: sent})
	}
}

// holdStatus also delays the queue length that announces a job. A busy client reads first from the
// connection that had data first, and would find the whole job behind that message. ComfyUI's own
// page is exempt, so the previews of its other jobs continue while this one is validated.
func (h *Hub) holdStatus(a *audience, prompt string) {
	for s := range a.socks {
		if sentFeatureFlags := s.came != 0; !sentFeatureFlags {
			h.awaitReply(s, prompt)
		}
	}
}

// markStarted must be called before a socket is sent a job's start.
func (h *Hub) markStarted(s *sock, prompt string) {
	h.awaitReply(s, prompt)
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
