// Package health decides whether a rented machine or container is working. It works only while its
// ComfyUI answers, and every other state has a deadline. Times are in milliseconds.
package health

import (
	"cmp"

	"github.com/ahelme/comfyume/cluster/operations"
)

const minute = 60_000

// The deadlines.
const (
	JoinLimit  = 20 * minute // from the order
	ReadyLimit = 60 * minute // from the order until ComfyUI answers
	StepLimit  = 4 * minute  // for a step of the start that keeps failing

	// A rental that has stopped answering is due for a replacement after ReplaceAfter, or after
	// RestartLimit if it is still in its first restart. It fails after SilenceLimit.
	ReplaceAfter = 2 * minute
	RestartLimit = 5 * minute
	SilenceLimit = 10 * minute

	// An offline rental that nothing needs fails sooner. A new leader starts offlineGrace again, so the
	// two plus an election and the deletion must fit into ten minutes.
	offlineIdleLimit = 6 * minute
	offlineGrace     = 3 * minute
	diskFullLimit    = 5 * minute
)

// usefulRestarts allows for switching to another version of ComfyUI, and back.
const usefulRestarts = 2

// Reasons for a failure, in addition to those in package operations.
const (
	MountFailed operations.Reason = "mount-failed"
	SetupFailed operations.Reason = "setup-failed"
	DiskFull    operations.Reason = "own-disk-full"
	KeyExposed  operations.Reason = "key-exposed" // a container refused to start ComfyUI
)

// Facts is what the leader knows about an active rental.
type Facts struct {
	Now int64
	Row operations.Rented

	Online, Answering bool
	LastSeen          int64 // its agent's last report, or 0
	LastAnswered      int64 // or last held a job, or was first observed by this leader
	UnneededSince     int64 // since when it has had no job; 0 while a class or the admin wants it

	Installing bool // software or models are making progress
	Starting   bool // ComfyUI or its container is starting
	Restarts   int  // of ComfyUI, since it last answered
	DiskFull   bool

	// Fatal is a fault that waiting can't fix. Failing is one that may pass, and has lasted FailingFor.
	Fatal, Failing operations.Reason
	FailingFor     int64

	Observer Observer
}

// Observer says when the leader couldn't have heard from a rental.
type Observer struct {
	LeadsSince   int64
	OutageEnded  int64 // the last moment without a network; earlier time doesn't count
	OffTailnetAt int64
	Unsure       bool // it is cut off, or machines haven't had time to report to it
}

func (o Observer) listeningSince() int64 { return max(o.LeadsSince, o.OutageEnded, o.OffTailnetAt) }

// State is what a rental is doing.
type State int

// The states.
const (
	Starting State = iota // ComfyUI hasn't answered yet
	Working
	Unresponsive // it is offline after joining, or ComfyUI has stopped answering
)

// Health is the verdict on a rental.
type Health struct {
	State    State
	Crashing bool              // it is Unresponsive, and another restart is no sign of recovery
	Overdue  bool              // it has been Unresponsive for long enough to be replaced
	Failure  operations.Reason // why it should be released, or ""
}

// Assess returns a rental's health.
func Assess(f Facts) Health {
	h := Health{State: StateOf(f.Row, f.Online, f.Answering), Failure: f.Fatal}
	if f.Observer.Unsure || h.State == Working {
		return h
	}
	h.Crashing = h.State == Unresponsive && f.Restarts > usefulRestarts
	h.Overdue = h.State == Unresponsive && f.overdue()
	h.Failure = cmp.Or(h.Failure, f.missedDeadline())
	return h
}

// StateOf returns the part of the verdict that any server can tell.
func StateOf(row operations.Rented, online, answering bool) State {
	switch {
	case online && answering:
		return Working
	case row.Ready != 0, row.Joined != 0 && !online:
		return Unresponsive
	}
	return Starting
}

func (f Facts) overdue() bool {
	since, limit := f.LastAnswered, int64(ReplaceAfter)
	if !f.Online {
		since = cmp.Or(f.LastSeen, since)
	}
	switch {
	case f.Installing && f.Restarts <= usefulRestarts:
		limit = SilenceLimit
	case f.Starting && f.Restarts <= 1:
		limit = RestartLimit
	}
	return f.Now-max(since, f.Observer.listeningSince()) >= limit
}

func (f Facts) missedDeadline() operations.Reason {
	row, leadsSince := f.Row, f.Observer.LeadsSince
	elapsed := func(since int64) int64 { return f.Now - max(since, f.Observer.OutageEnded) }
	silence := elapsed(f.LastAnswered)
	resumedSetup := f.Installing && leadsSince > row.Requested && f.Now-leadsSince < ReadyLimit
	unneeded := !f.Online && f.UnneededSince != 0 && elapsed(f.UnneededSince) >= offlineIdleLimit

	why, since := operations.Reason(""), row.Requested
	switch {
	case f.DiskFull && min(silence, elapsed(row.Joined)) >= diskFullLimit:
		return DiskFull
	case row.Ready == 0 && f.Failing != "" && f.FailingFor >= StepLimit:
		return f.Failing
	case row.Joined == 0 && elapsed(since) >= JoinLimit:
		why = operations.ReleasedNotJoined
	case row.Ready == 0 && elapsed(since) >= ReadyLimit && !resumedSetup:
		why = operations.ReleasedNotReady
	case row.Ready == 0 && row.Joined != 0 && !f.Online && elapsed(max(f.LastSeen, leadsSince)) >= SilenceLimit:
		why, since = operations.ReleasedSilent, f.LastSeen
	case row.Ready != 0 && (silence >= SilenceLimit || unneeded && silence >= offlineGrace):
		why, since = operations.ReleasedSilent, f.LastAnswered
	}
	if why != "" && !f.Online && f.Observer.listeningSince() > since {
		return operations.ReleasedInterrupted
	}
	return why
}

// Failed reports whether a rental was released through its own fault, or Verda's.
func Failed(row operations.Rented) bool {
	switch row.Reason {
	case operations.ReleasedNotJoined, operations.ReleasedNotReady, operations.ReleasedSilent, operations.ReleasedFailed,
		operations.ReleasedGPUCheck, MountFailed, SetupFailed, DiskFull, KeyExposed:
		return true
	}
	return row.Reason == operations.ReleasedReclaimed && row.Joined == 0
}

// TimedOut reports whether a rental was released only because a deadline passed, so that it may still recover.
func TimedOut(row operations.Rented) bool {
	switch row.Reason {
	case operations.ReleasedNotJoined, operations.ReleasedNotReady, operations.ReleasedSilent, operations.ReleasedInterrupted, MountFailed, SetupFailed:
		return true
	}
	return false
}
