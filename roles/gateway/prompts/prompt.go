package prompts

import (
	"context"
	"log/slog"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Queue is what each user has queued and what became of it, as their ComfyUI shows it.
type Queue struct{ cfg Config }

// Config of a Queue. Of the functions nil means: nothing is known, nobody is refused.
// With Submissions, that service applies the limits, and the fields for queueing are ignored.
type Config struct {
	Node   cluster.NodeID
	Tables interface {
		Jobs(func(*jobs.Table))
		Models(func(*models.Table))
	}
	Propose      cluster.Proposer
	Known        *capabilities.Known
	Media        *media.Store
	Jobs         *jobview.Reader
	Shots        *shots.Index                                    // nil: jobs keep their workflow id and get a default title
	Waits        func(client string, id jobs.ID, nodes []string) // is told of each job that was queued, and which nodes show its results
	HoldEvents   func(client string, id jobs.ID) (done func())   // delays a job's events until its request has been answered
	PriorityUser cluster.User                                    // whose jobs get instructor priority
	MaxWaiting   func() uint64                                   // waiting jobs over which a new one is refused; 0 = no limit
	Room         func(u cluster.User, n int64) error             // refuses new work that may store n bytes more; never nil
	Quota        func(cluster.User) error                        // refuses who may not queue more now
	GPUs         func() int                                      // counts the workers that are there now; nil: each that was ever seen
	Turns        func(cluster.User) map[jobs.ID]jobs.Turn        // what is expected of a user's waiting jobs
	Held         func(cluster.User) string                       // why people let nothing of a user's begin now, a clause for them
	Stopped      func() string                                   // why no GPU may start a job, as a clause; may be nil
	Explain      func(*comfy.PromptError, *comfy.PromptRequest)  // may add to a refusal
	Account      func(cluster.User) string                       // changes when a username passes to someone else or its sessions end
	Logger       *slog.Logger
	Now          func() time.Time

	QueueLimit func(cluster.User) int64            // how many jobs a user may have in the queue; 0 = no limit
	PageQueued func(context.Context, *jobs.Submit) // is told of each job that ComfyUI's page has queued
	PaidWorker func() bool                         // reports whether a worker for paid services is online; may be nil
	OnDemand   func() (starts, afterClass bool)    // as in gateway.Config; may be nil

	Submissions *submit.Service // nil: one is built from the fields above
}

// New makes a Queue.
func New(cfg Config) *Queue {
	if cfg.Submissions == nil {
		cfg.Submissions = newService(cfg)
	}
	return &Queue{cfg}
}

// Submissions returns the service that queues jobs.
func (p *Queue) Submissions() *submit.Service { return p.cfg.Submissions }

// Prompt is POST /prompt.
func (p *Queue) Prompt(c *web.Call) {
	resp, err := p.SubmitOwn(c, c.Body)
	if err != nil {
		c.Fail(err)
		return
	}
	c.JSON(resp.Encode())
}

// SubmitOwn queues a POST /prompt body that the signed-in user sent.
func (p *Queue) SubmitOwn(c *web.Call, body []byte) (comfy.PromptResponse, error) {
	req, err := comfy.ParsePromptRequest(body)
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	queued, err := p.cfg.Submissions.Submit(c, submit.ClientRequest(c, req))
	if err == nil && p.cfg.PageQueued != nil && comfy.Workflow(req.ExtraData) != nil {
		p.cfg.PageQueued(c, queued.Command)
	}
	return queued.PromptResponse, err
}
