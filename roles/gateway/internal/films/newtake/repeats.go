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
	maxNotices     = 3    // for each user
)

// Notice tells a user that jobs from ComfyUI only repeat a take. Take is "" until the first of them has finished.
type Notice struct {
	takes.Repeat
	At     int64    `json:"at"`               // milliseconds since 1970
	Jobs   []string `json:"jobs,omitempty"`   // the prompt IDs of the latest run's repeats that can still be cancelled
	Latest bool     `json:"latest,omitempty"` // it is about the user's latest run

	fingerprint string
	shotTitle   string
	last        time.Time
}

// Notices keeps each user's recent notices in this gateway's memory. It is safe for concurrent use.
type Notices struct {
	*system.System
	Takes       *takes.Desk
	Submissions *submit.Service

	mu     sync.Mutex
	byUser map[cluster.User][]Notice // newest first; a list is replaced, never changed
}

// Queued updates the notices of the user who has just queued a job from ComfyUI.
func (n *Notices) Queued(ctx context.Context, job *jobs.Submit) {
	user, now := job.ID.User, n.Now()
	var all []Notice
	if n.Submissions.IsDuplicate(job) {
		all = []Notice{{
			Repeat: describeRepeat(ctx, n.Takes, job), At: now.UnixMilli(), Jobs: []string{job.ID.Prompt}, Latest: true,
			fingerprint: job.Recipe.Provenance.Fingerprint, shotTitle: job.Title, last: now,
		}}
	}
	n.mu.Lock()
	changed := len(all) > 0
	for _, old := range n.byUser[user] {
		changed = changed || old.Latest
		if len(all) == 0 || old.fingerprint != all[0].fingerprint {
			old.Jobs, old.Latest = nil, false
			all = append(all, old)
		} else if old.Latest && now.Sub(old.last) < batchPause {
			all[0].At, all[0].Jobs = old.At, slices.Concat(old.Jobs[max(0, len(old.Jobs)-maxBatch):], all[0].Jobs)
		}
	}
	if n.byUser == nil {
		n.byUser = map[cluster.User][]Notice{}
	}
	n.byUser[user] = all[:min(len(all), maxNotices)]
	n.mu.Unlock()
	if changed {
		n.Updates.Notify(user)
	}
}

// Of returns a user's notices, newest first, without those whose takes and jobs are gone. It doesn't block.
func (n *Notices) Of(user cluster.User) (current []Notice) {
	n.mu.Lock()
	all := n.byUser[user]
	n.mu.Unlock()
	for _, notice := range all {
		current = append(current, n.refresh(user, notice)...)
	}
	return current
}

// refresh returns the notice with its present take and jobs, or nothing.
func (n *Notices) refresh(user cluster.User, notice Notice) []Notice {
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
