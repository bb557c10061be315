package newtake

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// repeatError refuses a job that would only repeat a take, or a queued job if Take is "".
type repeatError struct{ takes.Repeat }

func (e *repeatError) Error() string { return e.Unwrap().Error() }

func (e *repeatError) Unwrap() error { return e.Refusal() }

// describeRepeat names the take, or else the queued job, that a duplicate repeats.
func describeRepeat(ctx context.Context, all *takes.Desk, job *jobs.Submit) takes.Repeat {
	if id, row := all.WithFingerprint(job.ID.User, job.Recipe.Provenance.Fingerprint); id != "" && row.Prompt != job.ID.Prompt {
		return takes.Repeat{Take: id, Label: all.Label(ctx, job.ID.User, &row)}
	}
	return takes.Repeat{Label: "a job that is already queued"}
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
	*system.System
	Takes       *takes.Desk
	Submissions *submit.Service

	mu     sync.Mutex
	byUser map[cluster.User][]Notice // a list is replaced, never changed
}

// Queued records a notice if a job that was just queued from ComfyUI is a repeat.
func (n *Notices) Queued(ctx context.Context, job *jobs.Submit) {
	if !n.Submissions.IsDuplicate(job) {
		return
	}
	user, now, repeat := job.ID.User, n.Now(), describeRepeat(ctx, n.Takes, job)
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
	n.Updates.Notify(user)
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
		queued := n.Submissions.IsQueued(user, notice.fingerprint, jobs.ID{}) // first, because the job may become a take meanwhile
		id, row := n.Takes.WithFingerprint(user, notice.fingerprint)
		if id != notice.Take {
			notice.Repeat = takes.Repeat{Take: id, Label: n.Takes.QuickLabel(user, cmp.Or(row.ShotTitle, notice.shotTitle), &row)}
		}
		if id != "" || queued {
			notice.Label = saved.RemoveKeysFromText(notice.Label, nil) // viewers get the same notice
			current = append(current, notice)
		}
	}
	return current
}
