package live

import (
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// A job's events come from its worker and its end comes from the table. Workers do not wait for
// a distant gateway, so either can overtake the other. This file restores ComfyUI's order: a job's
// results before its end, and its end before the start of the next job on the same worker.

// Limits on holding a job's events back. Beyond either, they are sent anyway.
const (
	maxHoldTime   = 2 * time.Second
	maxHeldEvents = 256
)

// heldJob has the events of a job that wait for the end of the job before it.
type heldJob struct {
	job    jobs.Job
	events []jobs.Event
	timer  *time.Timer
}

// hold reports whether it has kept an event for later.
func (h *Hub) hold(a *audience, j *jobs.Job, ev jobs.Event) bool {
	held := a.held[j.ID.Prompt]
	if held == nil {
		if ev.Type != events.TypeExecutionStart || a.live[j.ID.Prompt] != nil || !h.followsUntoldEnd(a, j) {
			return false
		}
		held = &heldJob{job: *j}
		held.timer = time.AfterFunc(maxHoldTime, func() {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.release(a, held.job.ID.Prompt)
		})
		a.held[j.ID.Prompt] = held
	}
	if ev.Droppable {
		held.events = slices.DeleteFunc(held.events, func(e jobs.Event) bool { return e.Droppable && e.Type == ev.Type })
	}
	if held.events = append(held.events, ev); len(held.events) >= maxHeldEvents {
		h.release(a, j.ID.Prompt)
	}
	return true
}

// followsUntoldEnd reports whether pages still have to hear the end of a job that ran before j on its worker.
func (h *Hub) followsUntoldEnd(a *audience, j *jobs.Job) (found bool) {
	h.cfg.Tables.Jobs(func(t *jobs.Table) {
		found = slices.ContainsFunc(slices.AppendSeq(slices.Clone(a.ending), maps.Keys(a.open)), func(prompt string) bool {
			other, ok := t.Job(jobs.ID{User: j.ID.User, Prompt: prompt})
			earlier := other.Started < j.Started || other.Started == j.Started && other.Seq < j.Seq
			return ok && other.Worker == j.Worker && other.Started != 0 && earlier && !other.State.Waiting()
		})
	})
	return found
}

// release sends the events that were held for a job, if there are any.
func (h *Hub) release(a *audience, prompt string) {
	held := a.held[prompt]
	if held == nil {
		return
	}
	delete(a.held, prompt)
	held.timer.Stop()
	for _, ev := range held.events {
		h.relay(a, &held.job, !a.told.has(prompt), ev) // a job that has ended must not be listed as open again
	}
}

// releaseReady releases the jobs that no longer wait for an earlier one.
func (h *Hub) releaseReady(a *audience) {
	for prompt, held := range a.held {
		if !h.followsUntoldEnd(a, &held.job) {
			h.release(a, prompt)
		}
	}
}

// noteResult remembers that pages have heard a node's output.
func (l *live) noteResult(ev jobs.Event) {
	if ev.Type != events.TypeExecuted {
		return
	}
	var data events.ExecutedData
	if m, err := events.ParseMessage(ev.Text); err != nil || m.Decode(&data) != nil {
		return
	}
	const maxNodes = 10_000 // workers are not trusted
	if l.results == nil {
		l.results = map[string]bool{}
	}
	if len(l.results) < maxNodes && len(data.Node) <= 256 {
		l.results[data.Node] = true
	}
}

// missedResults returns a message for each output in a job's history that pages have not heard.
// The history and l may be nil.
func missedResults(j *jobs.Job, l *live, history *comfy.HistoryEntry) (missed []events.Message) {
	if history == nil {
		return nil
	}
	for _, output := range history.Outputs {
		if l == nil || !l.results[output.Key] {
			missed = append(missed, events.Executed(output.Key, history.DisplayNode(output.Key), output.Value, j.ID.Prompt))
		}
	}
	return missed
}
