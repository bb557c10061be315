package prompts

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
)

// Prepared is a job that has passed validation and has not been queued.
type Prepared struct {
	Job *jobs.Submit

	request *comfy.PromptRequest
	checked checked
}

// PrepareOwn is the first half of Repeat, for the jobs of a batch. It refuses a request of which only a part can run.
// req must have a PromptID. Call Reserve before Enqueue.
func (p *Queue) PrepareOwn(ctx context.Context, user cluster.User, req *comfy.PromptRequest) (*Prepared, error) {
	if err := p.addCredentials(user, req); err != nil {
		return nil, err
	}
	return p.prepareWhole(ctx, user, req)
}

func (p *Queue) prepareWhole(ctx context.Context, user cluster.User, req *comfy.PromptRequest) (*Prepared, error) {
	w, err := p.check(user, req)
	if err != nil {
		return nil, err
	}
	if len(w.nodeErrors) > 0 {
		return nil, comfy.OutputsFailed(w.nodeErrors, nil)
	}
	job, err := p.submitOf(ctx, user, req, w)
	if err != nil {
		return nil, err
	}
	return &Prepared{job, req, w}, nil
}

// CheckRoomFor refuses a user who may not queue all of a batch now. Unlike Reserve, it holds no places.
func (p *Queue) CheckRoomFor(user cluster.User, batch []*Prepared) error {
	release, err := p.Reserve(user, batch)
	if err == nil {
		release()
	}
	return err
}

// Reserve refuses a user who may not queue all of a batch now. Otherwise the batch counts towards the
// user's limit until release is called, which the caller does after its last Enqueue.
func (p *Queue) Reserve(user cluster.User, batch []*Prepared) (release func(), err error) {
	count, needsGPU := len(batch), slices.ContainsFunc(batch, func(job *Prepared) bool { return !job.Job.PaidOnly })
	if err := p.checkQuota(user, !needsGPU); err != nil {
		return nil, err
	}
	var waiting int
	p.cfg.Tables.Jobs(func(t *jobs.Table) { waiting = t.Count().Waiting })
	refuse := func(kind, details string) error {
		return NoRoomError{comfy.NewPromptError(kind, "Nothing was queued", details).WithStatus(fasthttp.StatusTooManyRequests)}
	}
	return p.reserve(user, batch, func(queued int) error {
		if limit := p.queueLimit(user); limit > 0 && queued+count > limit {
			return refuse(TypeTooManyQueued, fmt.Sprintf("You can have up to %d jobs in the queue, so there is room for only %d more.", limit, max(0, limit-queued)))
		}
		if limit := p.cfg.MaxWaiting(); limit > 0 && uint64(waiting+count) > limit {
			return refuse("queue_full", fmt.Sprintf("The queue is too full (%d of %d jobs waiting). Try again when some have finished.", waiting, limit))
		}
		return nil
	})
}

// NoRoomError refuses a whole batch because of a queue limit, which its details explain.
type NoRoomError struct{ *comfy.PromptError }

// Unwrap returns the error as ComfyUI would send it.
func (e NoRoomError) Unwrap() error { return e.PromptError }

// Enqueue queues a prepared job. Errors are those of Submit.
func (p *Queue) Enqueue(ctx context.Context, job *Prepared) error {
	_, err := p.enqueue(ctx, job, ownRequest)
	return err
}

// Outlook describes what a user's next job would wait for.
type Outlook struct {
	GPU          bool   // one is online
	PaidWorker   bool   // the job needs no GPU, and a worker for paid services is online
	Held         string // why the job could not start, as a clause
	AfterOwnJobs int64  // when the last of the user's waiting jobs starts, in milliseconds since 1970; 0 if unknown
}

// Outlook returns a user's Outlook.
func (p *Queue) Outlook(user cluster.User) Outlook {
	out := Outlook{GPU: p.gpuThere(), Held: cmp.Or(p.held(user), p.stopped())}
	if p.cfg.Turns != nil {
		for _, turn := range p.cfg.Turns(user) {
			out.AfterOwnJobs = max(out.AfterOwnJobs, turn.Start)
		}
	}
	return out
}
