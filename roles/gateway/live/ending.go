package live

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

// changed tells a user's pages what the table now says of some of their jobs.
// Jobs end here and nowhere else: from the committed row, after everything that
// the worker published of them, in the order terminal event, status, executing
// without a node. History is readable before the first of the three.
func (h *Hub) changed(ctx context.Context, u cluster.User, ids []jobs.ID) {
	rows := make([]jobs.Job, 0, len(ids))
	h.cfg.Tables.Jobs(func(t *jobs.Table) {
		for _, id := range ids {
			if j, ok := t.Job(id); ok {
				rows = append(rows, j)
			}
		}
	})
	slices.SortFunc(rows, func(a, b jobs.Job) int { return cmp.Compare(a.EndNumber, b.EndNumber) })
	for i := range rows {
		if outputs, ok := h.cfg.Replies.TakeOutputs(rows[i].ClientID, rows[i].ID); ok {
			h.Waits(rows[i].ClientID, rows[i].ID, outputs)
		}
	}
	ends, moved := h.settle(u, rows)
	if len(ends) > 0 {
		defer h.Refresh(u) // The class state lists the repeated jobs that can be cancelled.
	}

	// Reading history blobs must not hold up the other pages' events.
	histories, answered := make([]*comfy.HistoryEntry, len(ends)), make([]bool, len(ends))
	for i, j := range ends {
		histories[i] = h.history(ctx, j)
		answered[i] = h.cfg.Ended(j)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.audience(u)
	for _, id := range ids {
		h.holdStatus(a, id.Prompt)
	}
	status := events.Status(h.remaining(u), "")
	told := map[*sock]bool{} // who has heard the new count
	for i, j := range ends {
		h.release(a, j.ID.Prompt)
		l := a.live[j.ID.Prompt]
		// As in ComfyUI, only the queue's length reports a job that never ran.
		neverRan := answered[i] || j.State == jobs.Cancelled && j.Started == 0 && l == nil
		if !neverRan {
			h.finish(a, j, l, histories[i], status, told)
		}
		a.removeJob(j.ID.Prompt)
	}
	for s := range a.socks {
		if moved && !told[s] {
			s.send(status)
		}
	}
	h.catchUpRows(a, rows)
	a.ending = nil
	h.releaseReady(a)
}

// settle notes how jobs stand and returns those whose end is news. moved says
// that the queue is another than the pages know.
func (h *Hub) settle(u cluster.User, rows []jobs.Job) (ends []*jobs.Job, moved bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.audience(u)
	for i := range rows {
		j := &rows[i]
		before, known := a.open[j.ID.Prompt]
		if !j.State.Ended() {
			now := standingOf(j)
			moved = moved || !known || before != now
			a.open[j.ID.Prompt] = now
			continue
		}
		delete(a.open, j.ID.Prompt)
		a.started(j.ID.Prompt)
		moved = moved || known
		// A row that ended long ago moves only when it is hidden from history. One
		// that is read late may have ended by then, and its end is still to come as a
		// change of its own.
		if (known || !j.Hidden) && a.told.add(j.ID.Prompt) {
			ends, moved = append(ends, j), true
			a.ending = append(a.ending, j.ID.Prompt)
		}
	}
	return ends, moved
}

func standingOf(j *jobs.Job) standing {
	return standing{executing: jobview.Executing(j), order: j.Order}
}

// finish sends a job's last messages to the pages that hear of it; status goes
// between the terminal event and the very last. Pages ignore the end of what
// never began. That a node was blocked they have heard when it was; then a ComfyUI
// ends with execution_success, and a second error would be taken for the next job's.
func (h *Hub) finish(a *audience, j *jobs.Job, l *live, history *comfy.HistoryEntry, status events.Message, told map[*sock]bool) {
	terminal, missed := jobview.Terminal(j, history), missedResults(j, l, history)
	first, last := withWorkflowID(events.ExecutionStart(j.ID.Prompt, cmp.Or(j.Started, j.Created)), j), events.ExecutingDone(j.ID.Prompt)
	if l != nil {
		l.job = *j
		h.catchUp(a, l)
	}
	end := terminal
	if l != nil && l.Blocked() && terminal.Blocked() {
		end = events.ExecutionSuccess(j.ID.Prompt, j.Ended)
	}
	for s := range a.socks {
		if !s.hears(j) {
			continue
		}
		told[s] = true
		if !s.started[j.ID.Prompt] {
			h.markStarted(s, j.ID.Prompt)
			s.send(first)
		}
		for _, m := range missed {
			s.send(m)
		}
		s.send(end)
		s.send(status)
		s.send(last)
		if s.client == j.ClientID {
			s.ask(j.ID.Prompt)
		}
	}
	if j.ClientID != "" && !a.heard.has(j.ID.Prompt) {
		// Whether the page that comes back knows that it began is not known.
		a.keep(j.ClientID, parcel{h.cfg.Now(), j.ID.Prompt, []events.Message{first, terminal, last}})
	}
}

// answered notes that a page has got all that was sent before it was asked: how a job ended. A
// line that went dead, as when a laptop changes its network, looks open for a minute and more;
// until somebody answers the end is kept. The other gateways need not keep it either.
func (h *Hub) answered(s *sock, prompt string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.audience(s.user)
	if !slices.ContainsFunc(a.late[s.client], func(p parcel) bool { return p.prompt == prompt }) {
		return
	}
	a.forget(s.client, prompt)
	if h.cfg.Tell != nil {
		h.cfg.Tell(jobs.Event{Job: jobs.ID{User: s.user, Prompt: prompt}, ClientID: s.client, Type: jobs.EventHeard})
	}
}

// missed tells a page how its jobs ended while it was away. Of those that ended
// before this gateway was there it is not known whether the page was told: it
// gets the one message that does no harm twice.
func (h *Hub) missed(a *audience, s *sock) {
	since := h.cfg.Now().Add(-keepLate)
	var before []jobs.Job
	h.cfg.Tables.Jobs(func(t *jobs.Table) {
		before = t.Recent(latePerOne, func(j *jobs.Job) bool {
			_, open := a.open[j.ID.Prompt] // its end is about to be told
			return j.ID.User == s.user && j.ClientID == s.client && j.Started > 0 && j.Ended > since.UnixMilli() &&
				!open && !a.told.has(j.ID.Prompt) && !a.heard.has(j.ID.Prompt)
		})
	})
	for _, j := range slices.Backward(before) {
		s.send(events.ExecutingDone(j.ID.Prompt))
	}
	for _, p := range a.late[s.client] {
		if p.at.Before(since) {
			continue
		}
		for _, m := range p.frames {
			s.send(m)
		}
		s.ask(p.prompt)
	}
}

// forget drops the end of a job of which its page has heard, here or at another gateway.
func (a *audience) forget(client, prompt string) {
	a.heard.add(prompt)
	left := slices.DeleteFunc(a.late[client], func(p parcel) bool { return p.prompt == prompt })
	if a.late[client] = left; len(left) == 0 {
		delete(a.late, client)
	}
}

// How long the end of a job is kept for a page that was away, for how many
// client ids of one user, and how many ends for one of them: scripts take a new
// client id each time and never come back.
const (
	keepLate   = 10 * time.Minute
	lateUsers  = 100
	latePerOne = 20
)

// keep keeps how a job ended for a client id that is away. The oldest give way.
func (a *audience) keep(client string, p parcel) {
	newest := func(ps []parcel) int64 { return ps[len(ps)-1].at.UnixNano() }
	maps.DeleteFunc(a.late, func(_ string, ps []parcel) bool { return p.at.UnixNano()-newest(ps) > keepLate.Nanoseconds() })
	if a.late[client] == nil && len(a.late) >= lateUsers {
		delete(a.late, slices.MinFunc(slices.Collect(maps.Keys(a.late)), func(x, y string) int { return cmp.Compare(newest(a.late[x]), newest(a.late[y])) }))
	}
	all := append(a.late[client], p)
	a.late[client] = all[max(0, len(all)-latePerOne):]
}

// history returns nil for a job without a readable history.
func (h *Hub) history(ctx context.Context, j *jobs.Job) *comfy.HistoryEntry {
	if j.History == "" {
		return nil
	}
	e, err := h.cfg.Jobs.Entry(ctx, j)
	if err != nil {
		h.log.Error("cannot read a job's history; reporting its result without details", "job", j.ID, "err", err)
		return nil
	}
	return &e
}
