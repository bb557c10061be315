package prompts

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

// words are what ComfyUIs refuse, for the answers to those who have just queued it.
type words struct {
	cfg Config

	mu sync.Mutex
	to map[jobs.ID]chan jobs.Failure
}

// await opens the way for a word about a job that is about to be queued.
func (w *words) await(id jobs.ID) chan jobs.Failure {
	word := make(chan jobs.Failure, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.to[id] = word
	return word
}

// say reports whether somebody still waits for it.
func (w *words) say(id jobs.ID, f jobs.Failure) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	word, ok := w.to[id]
	if delete(w.to, id); ok {
		word <- f
	}
	return ok
}

func (w *words) leave(id jobs.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.to, id)
}

// judged reports whether a ComfyUI can say at once what it thinks of a workflow that nobody else
// can judge: nodes of custom packs may check their values themselves. When all GPUs work it says
// so when the job's turn has come.
func (w *words) judged(graph *workflow.Graph, info *workflow.ObjectInfo) bool {
	own := false
	for _, name := range graph.Classes() {
		class, known := info.Class(name)
		own = own || known && !class.Core()
	}
	if !own || w.cfg.GPUs == nil {
		return false
	}
	var now jobs.Counts
	w.cfg.Tables.Jobs(func(t *jobs.Table) { now = t.Count() })
	return now.Running+now.Waiting < w.cfg.GPUs()
}

// firstWord waits until the job runs, or will not soon. What a ComfyUI refuses is no job.
func (w *words) firstWord(ctx context.Context, id jobs.ID, word chan jobs.Failure) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for began := w.cfg.Now(); w.unread(id, w.cfg.Now().Sub(began)); {
		select {
		case f := <-word:
			return w.refused(ctx, id, f)
		case <-tick.C:
		}
	}
	w.leave(id)
	select {
	case f := <-word:
		return w.refused(ctx, id, f)
	default:
		return nil
	}
}

// unread reports whether a ComfyUI may be about to read a job.
func (w *words) unread(id jobs.ID, waited time.Duration) (soon bool) {
	w.cfg.Tables.Jobs(func(t *jobs.Table) {
		j, ok := t.Job(id)
		taken := j.State.Active() || j.State.Ended()
		soon = ok && j.Started == 0 && waited < readWithin && (taken || waited < takenWithin)
	})
	return soon
}

// refused answers as that ComfyUI did, and takes the job out of the history.
func (w *words) refused(ctx context.Context, id jobs.ID, f jobs.Failure) error {
	if _, err := web.Commit(ctx, w.cfg.Propose, &jobs.Forget{User: id.User, IDs: []string{id.Prompt}}); err != nil {
		w.cfg.Logger.Warn("could not remove a rejected workflow from the history", "job", id, "err", err)
	}
	message, details, _ := strings.Cut(f.Message.Say(), "\n")
	refusal := comfy.NewPromptError(f.Type, message, details)
	if f.NodeID != "" {
		own := comfy.ErrorDetail{Type: "custom_validation_failed", Message: message, Details: details}
		refusal.Nodes = comfy.NodeErrors{f.NodeID: {Errors: []comfy.ErrorDetail{own}, DependentOutputs: []string{}, ClassType: f.NodeType}}
	}
	return refusal
}
