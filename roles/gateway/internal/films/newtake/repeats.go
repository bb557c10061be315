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
	maxBatch       = 1000 // jobs that a notice remembers
)

// Notice tells a user that jobs from ComfyUI only repeat a take. Take is "" until the first of them has finished.
type Notice struct {
	takes.Repeat
	At   int64    `json:"at"`             // milliseconds since 1970
	Jobs []string `json:"jobs,omitempty"` // the prompt IDs of the repeats that can still be cancelled

	fingerprint string
	shotTitle   string
	last        time.Time
}

// Notices keeps a Notice for each user whose latest job from ComfyUI is a repeat, in this gateway's memory.
// It is safe for concurrent use.
type Notices struct {
	*system.System
	Takes       *takes.Desk
	Submissions *submit.Service

	mu     sync.Mutex
	byUser map[cluster.User]Notice
}

// Queued replaces or clears the notice of the user who has just queued a job from ComfyUI.
func (n *Notices) Queued(ctx context.Context, job *jobs.Submit) {
	user, now := job.ID.User, n.Now()
	var notice Notice
	if n.Submissions.IsDuplicate(job) {
		notice = Notice{
			Repeat: describeRepeat(ctx, n.Takes, job), At: now.UnixMilli(), Jobs: []string{job.ID.Prompt},
			fingerprint: job.Recipe.Provenance.Fingerprint, shotTitle: job.Title, last: now,
		}
	}
	n.mu.Lock()
	old := n.byUser[user]
	if old.fingerprint == notice.fingerprint && now.Sub(old.last) < batchPause {
		notice.At, notice.Jobs = old.At, slices.Concat(old.Jobs[max(0, len(old.Jobs)-maxBatch):], notice.Jobs)
	}
	if n.byUser == nil {
		n.byUser = map[cluster.User]Notice{}
	}
	n.byUser[user] = notice
	n.mu.Unlock()
	if old.At != 0 || notice.At != 0 {
		n.Updates.Notify(user)
	}
}

// Of returns a user's notice, unless its take and jobs are gone. It doesn't block.
func (n *Notices) Of(user cluster.User) []Notice {
	n.mu.Lock()
	notice := n.byUser[user]
	n.mu.Unlock()
	if n.Now().Sub(notice.last) > noticeLifetime {
		return nil
	}
	var queued []string // read first, because a job may become a take meanwhile
	n.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(user) {
			if j.State != jobs.Cancelling && j.Recipe.Provenance.Fingerprint == notice.fingerprint {
				queued = append(queued, j.ID.Prompt)
			}
		}
	})
	id, row := n.Takes.WithFingerprint(user, notice.fingerprint)
	if id != notice.Take {
		notice.Repeat = takes.Repeat{Take: id, Label: n.Takes.QuickLabel(user, cmp.Or(row.ShotTitle, notice.shotTitle), &row)}
	}
	if id == "" {
		if len(queued) == 0 {
			return nil
		}
		queued = queued[1:] // The first will make the take.
	}
	notice.Jobs = slices.DeleteFunc(queued, func(prompt string) bool { return !slices.Contains(notice.Jobs, prompt) })
	notice.Label = saved.RemoveKeysFromText(notice.Label, nil) // viewers get the same notice
	return []Notice{notice}
}
