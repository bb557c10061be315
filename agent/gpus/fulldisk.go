package gpus

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

// The free space that is enough for another job, however large the disk.
const (
	resultsHeadroom   = 2 << 30
	workspaceHeadroom = 512 << 20
)

// diskFull reports whether this machine has no room for another job. On a server whose disk holds
// the whole queue it is false, so that the GPU is not reported as a second problem.
func (f *Fleet) diskFull() bool { return f.diskLow() && f.node.FullDisks() == "" }

func (f *Fleet) diskLow() bool {
	full := f.node.Blobs.Full() && f.node.Blobs.Fits(resultsHeadroom) != nil
	if free, total, err := blob.Space(f.rooms()); err == nil && free < min(workspaceHeadroom, total/20) {
		full = true
	}
	return full
}

// expectsSpace reports whether this machine's disk can gain room while a result waits for it. People
// can free space on a server. A GPU-only machine gains room when the servers accept its other results.
func (f *Fleet) expectsSpace() bool {
	return f.cfg.Keeps() || slices.ContainsFunc(f.everyone(), func(w *worker) bool {
		wait := w.gpu.AwaitsSpace()
		return !wait.Since.IsZero() && !wait.Local
	})
}

// resultsWaitingSince is zero unless a result is waiting for disk space.
func (f *Fleet) resultsWaitingSince() (since time.Time) {
	for _, w := range f.everyone() {
		if at := w.gpu.AwaitsSpace().Since; !at.IsZero() && (since.IsZero() || at.Before(since)) {
			since = at
		}
	}
	return since
}

func (f *Fleet) diskProblems() (out []reports.Wrong) {
	if slices.ContainsFunc(f.everyone(), func(w *worker) bool {
		return w.gpu.CordonedBy(gpu.DiskFull) != "" || w.gpu.AwaitsSpace().Local && f.node.FullDisks() == ""
	}) {
		out = append(out, reports.Wrong{Kind: reports.WrongDiskFull})
	}
	if since := f.resultsWaitingSince(); !since.IsZero() {
		waiting := reports.Wrong{Kind: reports.WrongResultsWaiting, Since: since.UnixMilli()}
		if f.cfg.IdleHook != "" {
			waiting.Kind = reports.WrongResultsExpiring
		}
		out = append(out, waiting)
	}
	return out
}

// waitingResults gives the watchdog access to results that are waiting for disk space.
type waitingResults interface {
	resultsWaitingSince() time.Time
	discardWaitingResults()
}

func (f *Fleet) discardWaitingResults() {
	for _, w := range f.everyone() {
		if !w.gpu.AwaitsSpace().Since.IsZero() {
			w.gpu.HandBack(jobs.Because(jobs.WhyServerDiskFull))
		}
	}
}

// limitResultWait requeues the jobs whose results keep the machine from its shutdown command, once
// they have waited too long or the workshop has released the machine. The command is then due.
func (w *watchdog) limitResultWait(now time.Time, released bool) {
	if w.results == nil || w.f.cfg.IdleHook == "" {
		return
	}
	switch since := w.results.resultsWaitingSince(); {
	case !since.IsZero() && (released || now.Sub(since) >= gpu.ResultWaitLimit):
		w.results.discardWaitingResults()
		w.discarded = true
	case w.discarded && !w.f.HasJob():
		w.discarded, w.owed = false, true
	}
}
