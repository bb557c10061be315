package live

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/fasthttp/websocket"
)

// event relays what a worker says of a running job to the pages that hear of it.
// It is called in order for each job and must not block. A worker that lost the
// job, or reports after its end, is not heard; what was known already is not told
// again.
func (h *Hub) event(ev jobs.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.audience(ev.Job.User)
	if ev.Type == jobs.EventHeard {
		a.forget(ev.ClientID, ev.Job.Prompt)
		return
	}
	j, ok := h.row(ev)
	if ok && (j.State.Ended() || ev.Epoch < j.Epoch) {
		return
	}
	if !sound(ev) {
		h.log.Debug("skipping an invalid job event from a GPU", "job", ev.Job, "type", ev.Type)
		return
	}
	if !ok || !h.hold(a, &j, ev) {
		h.relay(a, &j, ok, ev)
	}
}

// relay sends a valid event on. open reports whether j is a row of the table that has not ended.
func (h *Hub) relay(a *audience, j *jobs.Job, open bool, ev jobs.Event) {
	l := a.live[ev.Job.Prompt]
	if l == nil {
		l = &live{}
		a.live[ev.Job.Prompt] = l
	}
	l.job = *j
	defer a.updateProgress(l, ev) // after the event itself, also if that is a repeat
	said := saidBy(ev)
	if ev.Type != events.TypeExecutionStart {
		h.catchUp(a, l)
	}
	if !l.Add(said) {
		return
	}
	l.noteResult(ev)
	if open && ev.Type == events.TypeExecutionStart {
		h.dequeued(a, j)
	}
	if ev.Type == events.TypeExecutionStart {
		a.started(ev.Job.Prompt)
	}
	h.spread(a, l, said)
	if said.Binary() {
		a.shed()
	}
}

// spread gives the pages that hear of a job what it says. A ComfyUI sends a preview
// before the progress that it belongs to, but after it to those who negotiated
// nothing: scripts rely on that.
func (h *Hub) spread(a *audience, l *live, said events.Said) {
	progress := said.Type == events.TypeProgress || said.Type == events.TypeProgressState
	to := func(said events.Said, some func(*sock) bool) {
		var plain []byte
		for s := range a.socks {
			// ComfyUI broadcasts the progress of a job without a client, such as one from Film. Its page, which
			// alone sends feature flags, would draw that on the open workflow's nodes with the same IDs.
			broadcast := progress && l.job.ClientID == "" && s.came == 0
			if (broadcast || s.hears(&l.job)) && some(s) {
				plain = h.give(s, &l.job, said, plain)
			}
		}
	}
	older := func(s *sock) bool { return !s.metadata }
	if !progress && l.early != nil {
		to(*l.early, older)
		l.early = nil
	}
	if said.Type == events.TypePreview && binary.BigEndian.Uint32(said.Raw) == events.EventPreviewMetadata { // sound has read it
		l.early = &said
		to(said, func(s *sock) bool { return s.metadata })
		return
	}
	to(said, func(*sock) bool { return true })
	if said.Type == events.TypeProgress && l.early != nil {
		to(*l.early, older)
		l.early = nil
	}
}

// sound reports whether an event is what a worker may say of its job. It comes
// from machines that are rented and run what participants sent: it may be about
// nothing else, and what only a gateway knows (counts and ends) it may not say.
func sound(ev jobs.Event) bool {
	if ev.Binary != nil {
		f, err := events.ParseFrame(ev.Binary)
		if err != nil {
			return false
		}
		id, named := f.PromptID()
		return !named || id == ev.Job.Prompt
	}
	m, err := events.ParseMessage(ev.Text)
	if err != nil || m.Type != ev.Type || m.Ends() || m.Terminal() && !m.Blocked() || !utf8.Valid(ev.Text) {
		return false
	}
	switch m.Type {
	case events.TypeStatus, events.TypeFeatureFlags, events.TypeNotification, events.TypeLogs, events.TypeWorkshop, events.TypeJobProgress:
		return false
	}
	id, named := m.PromptID()
	return !named || id == ev.Job.Prompt
}

func saidBy(ev jobs.Event) events.Said {
	switch {
	case ev.Binary == nil:
		return events.Said{Type: ev.Type, Raw: ev.Text}
	case ev.Droppable:
		return events.Said{Type: events.TypePreview, Raw: ev.Binary}
	}
	return events.Said{Type: events.TypeFrame, Raw: ev.Binary}
}

// row is a job as the table has it; where it does not have it yet, who it is.
func (h *Hub) row(ev jobs.Event) (j jobs.Job, ok bool) {
	h.cfg.Tables.Jobs(func(t *jobs.Table) { j, ok = t.Job(ev.Job) })
	if !ok {
		j = jobs.Job{ID: ev.Job, ClientID: ev.ClientID}
	}
	return j, ok
}

// dequeued tells a user's pages that a job has begun, before it speaks: as a
// ComfyUI does when it takes it from the queue.
func (h *Hub) dequeued(a *audience, j *jobs.Job) {
	now := standing{executing: true, order: j.Order}
	if a.open[j.ID.Prompt] == now {
		return
	}
	a.open[j.ID.Prompt] = now
	h.holdStatus(a, j.ID.Prompt)
	status := events.Status(h.remaining(j.ID.User), "")
	for s := range a.socks {
		s.send(status)
	}
}

// give sends a page what a job says, as it negotiated: previews with metadata
// become plain ones for those who did not ask. It returns the plain form so that
// it is made once.
func (h *Hub) give(s *sock, j *jobs.Job, said events.Said, plain []byte) []byte {
	f := frame{kind: websocket.TextMessage, lane: lanes[said.Type], prompt: j.ID.Prompt, data: said.Raw}
	if said.Type == events.TypeExecutionStart {
		h.markStarted(s, j.ID.Prompt)
		if start, err := events.ParseMessage(said.Raw); err == nil {
			f.data = withWorkflowID(start, j).Encode()
		}
	}
	if !said.Binary() {
		s.enqueue(f)
		return plain
	}
	f.kind = websocket.BinaryMessage
	parsed, err := events.ParseFrame(said.Raw)
	if err != nil {
		return nil
	}
	if f.lane == previewLane {
		f.node, _ = parsed.NodeID()
		if _, _, ok := parsed.AnimationFrame(); ok {
			f.lane = animationLane
		}
	}
	if !s.metadata {
		if plain == nil {
			plain = parsed.Downgrade().Raw
		}
		f.data = plain
	}
	s.enqueue(f)
	return plain
}

// withWorkflowID names the job's workflow in its start, unless ComfyUI has. A reloaded frontend
// needs that to find the job's tab, and neither older ComfyUIs nor replayed starts have it.
func withWorkflowID(start events.Message, j *jobs.Job) events.Message {
	if id := shots.WorkflowID(j.WorkflowID); id != "" {
		start.Data = rawjson.Merge(start.Data, rawjson.Encode(map[string]string{"workflow_id": id}))
	}
	return start
}
