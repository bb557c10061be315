package agent

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/agent/held"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
	gatewayquota "github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/seat"
)

// userLimits applies the instructor's quotas and pauses at the gateway.
type userLimits struct {
	core       *node.Core
	store      *blob.Dir
	instructor cluster.User
}

func (l userLimits) settings() state.Settings      { return l.core.Machine.Settings() }
func (l userLimits) maxJobs(u cluster.User) int64  { return l.settings().Quota(u).Queued }
func (l userLimits) maxBytes(u cluster.User) int64 { return l.settings().Quota(u).Bytes }
func (l userLimits) actorName(actor string) string { return held.By(actor, l.instructor) }
func (l userLimits) whyHeld(u cluster.User) string { return held.Words(l.settings(), u, l.instructor) }

func (l userLimits) queueStatus(u cluster.User) seat.Queue {
	return held.Queue(l.settings(), u, l.instructor)
}

// TimeLimits implements newtake.Allowances.
func (l userLimits) TimeLimits(u cluster.User) (daily time.Duration, finishBy int64) {
	set := l.settings()
	if c := set.Class; c != nil && policy.ClassMode(c.Mode) == policy.WindDown && l.queueStatus(u).Class != "" {
		finishBy = c.Until
	}
	return time.Duration(set.Quota(u).Minutes) * time.Minute, finishBy
}

// checkJobs refuses a submit of a user who has had, or has queued, what they may.
func (l userLimits) checkJobs(u cluster.User) (err error) {
	q, now := l.settings().Quota(u), cluster.Now().UnixMilli()
	if q.Queued == 0 && q.Minutes == 0 {
		return nil
	}
	l.core.Machine.Jobs(func(t *jobs.Table) {
		switch {
		case q.Queued > 0 && int64(t.Remaining(u)) >= q.Queued:
			err = prompts.TooManyQueued(q.Queued)
		case q.Minutes > 0 && t.HadSince(u, now-24*time.Hour.Milliseconds(), now) >= q.Minutes*60_000:
			err = prompts.TooMuchGPU(q.Minutes)
		}
	})
	return err
}

// checkSpace refuses new work of a user for which there is no room on this node's disk,
// or within what they may have. The table itself bounds uploads that come at once.
func (l userLimits) checkSpace(u cluster.User, n int64) error {
	if err := l.core.Offload.MakeRoom(context.Background(), n, func() error { return l.store.Room(n) }); err != nil {
		return err
	}
	return withinQuota(l.core.Machine, u, n)
}

// withinQuota refuses n more bytes that would exceed a user's storage quota.
func withinQuota(tables *state.Machine, u cluster.User, n int64) (err error) {
	bound := tables.Settings().Quota(u).Bytes
	if bound == 0 {
		return nil
	}
	models := tables.Catalogue().Owned(u)
	tables.Files(func(t *files.Table) {
		used := t.Used(u)
		if used.Inputs += models; used.Total()+n > bound || used.Total() == bound {
			err = used.Over(u, n, bound)
		}
	})
	return err
}

// admitUpload refuses an upload that can't be stored. If older files may be moved to the backup
// bucket, it first waits briefly for that.
func (a *clusterStage) admitUpload(u cluster.User, up gatewayquota.Upload) error {
	guard := uploadGuard{tables: a.node.Core.Machine, store: a.node.Blobs, offloading: func() bool {
		return a.options.OffloadFiles() && a.node.Core.Offload.Status().Problem == ""
	}}
	needed := up.Bytes - up.Written
	if up.Copied {
		needed += up.Bytes
	}
	return a.node.Core.Offload.MakeRoom(context.Background(), needed, func() error { return guard.admit(u, up) })
}

// machineOf is what gateways believe a worker's machine by.
func (a *clusterStage) machineOf(id cluster.NodeID) capabilities.Machine {
	n, _ := a.node.Core.Machine.Node(id)
	return capabilities.Machine{Core: n.Core(), Joined: n.Joined}
}
