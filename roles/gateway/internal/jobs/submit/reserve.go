package submit

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
)

// reservations holds the jobs that this gateway has admitted, until their requests end. They count towards
// their user's limit before they are committed, so that simultaneous requests can't exceed it.
type reservations struct {
	mu     sync.Mutex
	byUser map[cluster.User][]*Job
}

// reserveOne is Reserve for a single job. The log enforces the limit of the whole queue.
func (s *Service) reserveOne(job *Job) (release func(), err error) {
	user := job.Command.ID.User
	if err := s.checkQuota(user, job.Command.PaidOnly); err != nil {
		return nil, err
	}
	limit, _ := s.Limits.QueueLimits(user)
	return s.reserve(user, []*Job{job}, func(queued int) error {
		if limit > 0 && queued >= limit {
			return TooManyQueued(int64(limit))
		}
		return nil
	})
}

// Reserve refuses a user who may not queue all of a batch now. Otherwise the batch counts towards the
// user's limit until release is called, which the caller does after its last Enqueue.
func (s *Service) Reserve(user cluster.User, batch []*Job) (release func(), err error) {
	count, needsGPU := len(batch), slices.ContainsFunc(batch, func(job *Job) bool { return !job.Command.PaidOnly })
	if err := s.checkQuota(user, !needsGPU); err != nil {
		return nil, err
	}
	var waiting int
	s.Tables.Jobs(func(t *jobs.Table) { waiting = t.Count().Waiting })
	refuse := func(kind, details string) error {
		return NoRoomError{comfy.NewPromptError(kind, "Nothing was queued", details).WithStatus(fasthttp.StatusTooManyRequests)}
	}
	limit, maxWaiting := s.Limits.QueueLimits(user)
	return s.reserve(user, batch, func(queued int) error {
		if limit > 0 && queued+count > limit {
			return refuse(TypeTooManyQueued, fmt.Sprintf("You can have up to %d jobs in the queue, so there is room for only %d more.", limit, max(0, limit-queued)))
		}
		if maxWaiting > 0 && uint64(waiting+count) > maxWaiting {
			return refuse("queue_full", fmt.Sprintf("The queue is too full (%d of %d jobs waiting). Try again when some have finished.", waiting, maxWaiting))
		}
		return nil
	})
}

// NoRoomError refuses a whole batch because of a queue limit, which its details explain.
type NoRoomError struct{ *comfy.PromptError }

// Unwrap returns the error as ComfyUI would send it.
func (e NoRoomError) Unwrap() error { return e.PromptError }

// checkQuota refuses a user who may not queue more now. The GPU time limit doesn't apply to a job that
// only calls a paid service while a worker for such jobs is online.
func (s *Service) checkQuota(user cluster.User, paidOnly bool) error {
	err := s.Limits.CheckAllowance(user)
	var refusal *comfy.PromptError
	if !paidOnly || !errors.As(err, &refusal) || refusal.Detail.Type != TypeTooMuchGPU {
		return err
	}
	if _, paidWorker := s.Limits.Workers(); paidWorker {
		return nil
	}
	explained := *refusal
	explained.Detail.Details = "This job would hold a GPU while it waits for the paid service, because no worker for paid services is online. " + refusal.Detail.Details
	return &explained
}

// reserve calls check with the number of jobs that the user has queued or reserved apart from batch.
// If check passes, batch is reserved until release is called.
func (s *Service) reserve(user cluster.User, batch []*Job, check func(queued int) error) (release func(), err error) {
	r := &s.reserved
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := s.refuseConcurrentDuplicate(batch, r.byUser[user]); err != nil {
		return nil, err
	}
	var queued int
	s.Tables.Jobs(func(t *jobs.Table) {
		queued = t.Remaining(user)
		counted := map[jobs.ID]bool{} // A request that is sent twice has the same job IDs.
		for i, job := range slices.Concat(batch, r.byUser[user]) {
			_, committed := t.Job(job.Command.ID)
			switch {
			case counted[job.Command.ID]:
			case i >= len(batch) && !committed:
				queued++
			case i < len(batch) && committed:
				queued-- // The caller counts it, and queueing it again adds nothing.
			}
			counted[job.Command.ID] = true
		}
	})
	if err := check(queued); err != nil {
		return nil, err
	}
	if r.byUser == nil {
		r.byUser = map[cluster.User][]*Job{}
	}
	r.byUser[user] = append(r.byUser[user], batch...)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.byUser[user] = slices.DeleteFunc(r.byUser[user], func(job *Job) bool { return slices.Contains(batch, job) })
	}, nil
}
