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
// req must have a PromptID. Call CheckRoomFor before Enqueue.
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

// CheckRoomFor refuses a user who may not queue all of a batch now.
func (p *Queue) CheckRoomFor(user cluster.User, batch []*Prepared) error {
	count, needsGPU := len(batch), slices.ContainsFunc(batch, func(job *Prepared) bool { return !job.Job.PaidOnly })
	if err := p.checkQuota(user, !needsGPU); err != nil {
		return err
	}
	var own, waiting int
	p.cfg.Tables.Jobs(func(t *jobs.Table) { own, waiting = t.Remaining(user), t.Count().Waiting })
	refuse := func(kind, message, details string) error {
		return comfy.NewPromptError(kind, message, details).WithStatus(fasthttp.StatusTooManyRequests)
	}
	if p.cfg.QueueLimit != nil {
		if limit := int(p.cfg.QueueLimit(user)); limit > 0 && own+count > limit {
			return refuse(TypeTooManyQueued, "Nothing was queued", fmt.Sprintf("You can have up to %d jobs in the queue, so there is room for only %d more.", limit, max(0, limit-own)))
		}
	}
	if limit := p.cfg.MaxWaiting(); limit > 0 && uint64(waiting+count) > limit {
		return refuse("queue_full", "Nothing was queued", fmt.Sprintf("The queue is too full (%d of %d jobs waiting). Try again when some have finished.", waiting, limit))
	}
	return nil
}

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
