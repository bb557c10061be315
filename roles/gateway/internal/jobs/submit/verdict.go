package submit

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// How long an answer waits for a free GPU to take the job, and for its ComfyUI to read it.
const (
	takenWithin = 500 * time.Millisecond
	readWithin  = 3 * time.Second
	lookEvery   = 10 * time.Millisecond
)

// verdicts passes ComfyUI's rejections to the requests that are waiting for them.
type verdicts struct {
	mu sync.Mutex
	to map[jobs.ID]chan jobs.Failure
}

// expect registers a job that is about to be queued.
func (v *verdicts) expect(id jobs.ID) chan jobs.Failure {
	verdict := make(chan jobs.Failure, 1)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.to[id] = verdict
	return verdict
}

// deliver reports whether the request is still waiting.
func (v *verdicts) deliver(id jobs.ID, f jobs.Failure) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	verdict, ok := v.to[id]
	if delete(v.to, id); ok {
		verdict <- f
	}
	return ok
}

func (v *verdicts) cancel(id jobs.ID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.to, id)
}

// expectsVerdict reports whether an idle GPU is about to validate a workflow that the gateway can't,
// because node packs may check their own values.
func (s *Service) expectsVerdict(graph *workflow.Graph, info *workflow.ObjectInfo) bool {
	own := false
	for _, name := range graph.Classes() {
		class, known := info.Class(name)
		own = own || known && !class.Core()
	}
	if !own {
		return false
	}
	var now jobs.Counts
	s.Tables.Jobs(func(t *jobs.Table) { now = t.Count() })
	gpus, _ := s.Limits.Workers()
	return now.Running+now.Waiting < gpus
}

// awaitVerdict waits until the job starts, is rejected, or turns out not to start soon.
func (s *Service) awaitVerdict(ctx context.Context, id jobs.ID, verdict chan jobs.Failure) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for began := s.Now(); s.unread(id, s.Now().Sub(began)); {
		select {
		case f := <-verdict:
			return s.refused(ctx, id, f)
		case <-tick.C:
		}
	}
	s.verdicts.cancel(id)
	select {
	case f := <-verdict:
		return s.refused(ctx, id, f)
	default:
		return nil
	}
}

// unread reports whether a ComfyUI may be about to read a job.
func (s *Service) unread(id jobs.ID, waited time.Duration) (soon bool) {
	s.Tables.Jobs(func(t *jobs.Table) {
		j, ok := t.Job(id)
		taken := j.State.Active() || j.State.Ended()
		soon = ok && j.Started == 0 && waited < readWithin && (taken || waited < takenWithin)
	})
	return soon
}

// refused answers as that ComfyUI did, and takes the job out of the history.
func (s *Service) refused(ctx context.Context, id jobs.ID, f jobs.Failure) error {
	if _, err := web.Commit(ctx, s.Propose, &jobs.Forget{User: id.User, IDs: []string{id.Prompt}}); err != nil {
		s.Logger.Warn("could not remove a rejected workflow from the history", "job", id, "err", err)
	}
	message, details, _ := strings.Cut(f.Message.Say(), "\n")
	refusal := comfy.NewPromptError(f.Type, message, details)
	if f.NodeID != "" {
		own := comfy.ErrorDetail{Type: "custom_validation_failed", Message: message, Details: details}
		refusal.Nodes = comfy.NodeErrors{f.NodeID: {Errors: []comfy.ErrorDetail{own}, DependentOutputs: []string{}, ClassType: f.NodeType}}
	}
	return refusal
}
