package gateway

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// limits presents Config's functions, many of which may be nil, to the services that queue jobs.
type limits struct{ *core }

// CheckStorage implements submit.Limits.
func (l limits) CheckStorage(u cluster.User) error { return l.cfg.Room(u, 0) }

// CheckAllowance implements submit.Limits.
func (l limits) CheckAllowance(u cluster.User) error {
	if l.cfg.Quota == nil {
		return nil
	}
	return l.cfg.Quota(u)
}

// QueueLimits implements submit.Limits.
func (l limits) QueueLimits(u cluster.User) (own int, all uint64) {
	if l.cfg.QueueLimit != nil {
		own = int(l.cfg.QueueLimit(u))
	}
	return own, l.cfg.MaxWaiting()
}

// Workers implements submit.Limits.
func (l limits) Workers() (gpus int, paid bool) {
	if l.cfg.GPUs != nil {
		gpus = l.cfg.GPUs()
	}
	return gpus, l.cfg.PaidWorker != nil && l.cfg.PaidWorker()
}

// AccountVersion implements submit.Limits.
func (l limits) AccountVersion(u cluster.User) string { return l.accountID(u) }

// StartOf implements newtake.Scheduler.
func (l limits) StartOf(j jobs.Job) int64 {
	switch {
	case l.cfg.StartOf != nil:
		return l.cfg.StartOf(l.life, j)
	case l.cfg.NextStart != nil:
		return l.cfg.NextStart()
	}
	return 0
}

// EndsOf implements newtake.Scheduler.
func (l limits) EndsOf(j jobs.Job) []int64 {
	if l.cfg.EndsOf == nil {
		return nil
	}
	return l.cfg.EndsOf(l.life, j)
}

// StartsMachines implements newtake.Scheduler.
func (l limits) StartsMachines() bool {
	if l.cfg.OnDemand == nil {
		return false
	}
	starts, afterClass := l.cfg.OnDemand()
	return starts && !afterClass
}
