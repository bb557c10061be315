package prompts

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
)

// newService builds a submission service for a Queue that is used without a gateway.
func newService(cfg Config) *submit.Service {
	a := adapter{cfg: cfg}
	return submit.New(submit.Config{
		System: &system.System{Tables: a, Propose: cfg.Propose, Logger: cfg.Logger, Now: cfg.Now},
		Node:   cfg.Node, PriorityUser: cfg.PriorityUser, Known: cfg.Known, Media: cfg.Media, History: cfg.Jobs, Shots: cfg.Shots,
		Limits: a, Versions: a, Replies: a,
	})
}

// adapter presents a Config as the service's collaborators.
type adapter struct {
	system.Tables // nil: a Queue's requests only read Jobs
	cfg           Config
}

// Jobs implements system.Tables.
func (a adapter) Jobs(read func(*jobs.Table)) { a.cfg.Tables.Jobs(read) }

// CheckStorage implements submit.Limits.
func (a adapter) CheckStorage(u cluster.User) error { return a.cfg.Room(u, 0) }

// CheckAllowance implements submit.Limits.
func (a adapter) CheckAllowance(u cluster.User) error {
	if a.cfg.Quota == nil {
		return nil
	}
	return a.cfg.Quota(u)
}

// QueueLimits implements submit.Limits.
func (a adapter) QueueLimits(u cluster.User) (own int, all uint64) {
	if a.cfg.QueueLimit != nil {
		own = int(a.cfg.QueueLimit(u))
	}
	return own, a.cfg.MaxWaiting()
}

// Workers implements submit.Limits.
func (a adapter) Workers() (gpus int, paid bool) {
	if a.cfg.GPUs != nil {
		gpus = a.cfg.GPUs()
	}
	return gpus, a.cfg.PaidWorker != nil && a.cfg.PaidWorker()
}

// AccountVersion implements submit.Limits.
func (a adapter) AccountVersion(u cluster.User) string {
	if a.cfg.Account == nil {
		return ""
	}
	return a.cfg.Account(u)
}

// Explain implements submit.Explainer.
func (a adapter) Explain(refusal *comfy.PromptError, req *comfy.PromptRequest) {
	if a.cfg.Explain != nil {
		a.cfg.Explain(refusal, req)
	}
}

// Hold implements submit.Replies.
func (a adapter) Hold(client string, id jobs.ID) func() {
	if a.cfg.HoldEvents == nil {
		return func() {}
	}
	return a.cfg.HoldEvents(client, id)
}

// Announce implements submit.Replies.
func (a adapter) Announce(client string, id jobs.ID, outputs []string) func(bool) {
	return func(added bool) {
		if added {
			a.cfg.Waits(client, id, outputs)
		}
	}
}
