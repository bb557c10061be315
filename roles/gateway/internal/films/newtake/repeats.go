package newtake

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// repeatError refuses a job that would only repeat a take, or a queued job if Take is "".
type repeatError struct{ takes.Repeat }

func (e *repeatError) Error() string { return e.Unwrap().Error() }

func (e *repeatError) Unwrap() error { return e.Refusal() }

func (s *Service) refuseRepeat(c *web.Call, src *source, r *Request, job *jobs.Submit, req *comfy.PromptRequest) error {
	// Takes of earlier releases have no fingerprint.
	if src.draft != nil && !src.failed && len(src.draft.Changed) == 0 && bytes.Equal(req.Prompt, src.graph.Bytes()) {
		return &repeatError{takes.Repeat{Take: r.Take, Label: src.title}}
	}
	if repeat, ok := s.findRepeat(c, job); ok {
		return &repeatError{repeat}
	}
	return nil
}

// findRepeat returns the take, or else the other queued job, that a job would repeat.
func (s *Service) findRepeat(ctx context.Context, job *jobs.Submit) (takes.Repeat, bool) {
	user, fingerprint := job.ID.User, job.Recipe.Provenance.Fingerprint
	if id, row := s.Takes.WithFingerprint(user, fingerprint); id != "" && row.Prompt != job.ID.Prompt {
		return takes.Repeat{Take: id, Label: s.Takes.Label(ctx, user, &row)}, true
	}
	return takes.Repeat{Label: "a job that is already queued"}, s.isQueued(user, fingerprint, job.ID)
}

// isQueued reports whether a user has an unfinished job with this fingerprint, apart from except.
func (s *Service) isQueued(user cluster.User, fingerprint string, except jobs.ID) (queued bool) {
	s.Tables.Dailies(func(_ *dailies.Table, t *jobs.Table) {
		for _, j := range t.Open(user) {
			queued = queued || j.ID != except && j.State != jobs.Cancelling && j.Recipe.Provenance.Fingerprint == fingerprint
		}
	})
	return queued && fingerprint != ""
}

const (
	// batchPause is the longest pause between the jobs of one batch from ComfyUI.
	batchPause     = 30 * time.Second
	noticeLifetime = 12 * time.Hour
	maxNotices     = 3 // for each user
)

// Notice tells a user that jobs from ComfyUI only repeat a take. Take is "" until the first of them has finished.
type Notice struct {
	takes.Repeat
	At int64 `json:"at"` // milliseconds since 1970

	fingerprint string
	shotTitle   string
	last        time.Time
}

// Notices keeps one Notice for each batch, in this gateway's memory. It is safe for concurrent use.
type Notices struct {
	Service *Service
	Changed func(cluster.User) // is called when a user has a new notice
	Now     func() time.Time

	mu     sync.Mutex
	byUser map[cluster.User][]Notice // a list is replaced, never changed
}

// Queued records a notice if a job that was just queued from ComfyUI is a repeat.
func (n *Notices) Queued(ctx context.Context, job *jobs.Submit) {
	repeat, ok := n.Service.findRepeat(ctx, job)
	if !ok {
		return
	}
	user, now := job.ID.User, n.Now()
	notice := Notice{Repeat: repeat, At: now.UnixMilli(), fingerprint: job.Recipe.Provenance.Fingerprint, shotTitle: job.Title, last: now}
	n.mu.Lock()
	var kept []Notice
	for _, old := range n.byUser[user] {
		if old.fingerprint != notice.fingerprint {
			kept = append(kept, old)
		} else if now.Sub(old.last) < batchPause {
			notice.At = old.At
		}
	}
	if n.byUser == nil {
		n.byUser = map[cluster.User][]Notice{}
	}
	n.byUser[user] = append(kept[max(0, len(kept)+1-maxNotices):], notice)
	n.mu.Unlock()
	n.Changed(user)
}

// Of returns a user's notices, without those whose takes and jobs are gone. It doesn't block.
func (n *Notices) Of(user cluster.User) (current []Notice) {
	n.mu.Lock()
	all := slices.Clone(n.byUser[user])
	n.mu.Unlock()
	for _, notice := range all {
		if n.Now().Sub(notice.last) > noticeLifetime {
			continue
		}
		queued := n.Service.isQueued(user, notice.fingerprint, jobs.ID{}) // first, because the job may become a take meanwhile
		id, row := n.Service.Takes.WithFingerprint(user, notice.fingerprint)
		if id != notice.Take {
			notice.Repeat = takes.Repeat{Take: id, Label: n.Service.Takes.QuickLabel(user, cmp.Or(row.ShotTitle, notice.shotTitle), &row)}
		}
		if id != "" || queued {
			notice.Label = saved.RemoveKeysFromText(notice.Label, nil) // viewers get the same notice
			current = append(current, notice)
		}
	}
	return current
}
