package live

import "github.com/ahelme/comfyume/cluster/jobs"

// The frontend ignores a job's progress until it has seen execution_start. A socket misses that
// message if the gateway started during the job, or if its table did not have the job yet and so
// could not tell that the socket follows it. Each socket therefore records the starts it was sent.

// catchUp replays a job's events so far to the sockets that follow it and have not seen it start.
// ComfyUI sends no start for a job without a client ID.
func (h *Hub) catchUp(a *audience, l *live) {
	if l.job.ClientID == "" || !l.Started() && l.job.Started == 0 {
		return
	}
	for s := range a.socks {
		if s.hears(&l.job) && !s.started[l.job.ID.Prompt] {
			h.recount(s, l)
		}
	}
}

// catchUpRows calls catchUp for the jobs whose start arrived before their row.
func (h *Hub) catchUpRows(a *audience, rows []jobs.Job) {
	for i := range rows {
		if l := a.live[rows[i].ID.Prompt]; l != nil && l.Started() && !rows[i].State.Waiting() {
			l.job = rows[i]
			h.catchUp(a, l)
		}
	}
}

// removeJob deletes what is kept about a job while it runs.
func (a *audience) removeJob(prompt string) {
	delete(a.live, prompt)
	for s := range a.socks {
		delete(s.started, prompt)
	}
}
