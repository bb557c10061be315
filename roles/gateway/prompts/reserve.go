package prompts

import (
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// reservations holds the jobs that this gateway has admitted, until their requests end. They count towards
// their user's limit before they are committed, so that simultaneous requests can't exceed it.
type reservations struct {
	mu     sync.Mutex
	byUser map[cluster.User][]*Prepared
}

// reserve calls check with the number of jobs that the user has queued or reserved apart from batch.
// If check passes, batch is reserved until release is called.
func (p *Queue) reserve(user cluster.User, batch []*Prepared, check func(queued int) error) (release func(), err error) {
	r := &p.reserved
	r.mu.Lock()
	defer r.mu.Unlock()
	var queued int
	p.cfg.Tables.Jobs(func(t *jobs.Table) {
		queued = t.Remaining(user)
		counted := map[jobs.ID]bool{} // A request that is sent twice has the same job IDs.
		for i, job := range slices.Concat(batch, r.byUser[user]) {
			_, committed := t.Job(job.Job.ID)
			switch {
			case counted[job.Job.ID]:
			case i >= len(batch) && !committed:
				queued++
			case i < len(batch) && committed:
				queued-- // The caller counts it, and queueing it again adds nothing.
			}
			counted[job.Job.ID] = true
		}
	})
	if err := check(queued); err != nil {
		return nil, err
	}
	if r.byUser == nil {
		r.byUser = map[cluster.User][]*Prepared{}
	}
	r.byUser[user] = append(r.byUser[user], batch...)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.byUser[user] = slices.DeleteFunc(r.byUser[user], func(job *Prepared) bool { return slices.Contains(batch, job) })
	}, nil
}

// queueLimit returns how many jobs a user may have in the queue; 0 means no limit.
func (p *Queue) queueLimit(user cluster.User) int {
	if p.cfg.QueueLimit == nil {
		return 0
	}
	return int(p.cfg.QueueLimit(user))
}
