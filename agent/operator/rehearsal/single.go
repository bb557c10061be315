package rehearsal

import (
	"context"
	"path"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Single runs one template the way a rehearsal does, but leaves the rehearsal's report alone. The
// caller stores the run. It is not safe for concurrent use.
type Single struct{ desk Desk }

// Single returns a runner that shares no state with d.
func (d *Desk) Single() *Single {
	return &Single{Desk{World: d.World, Stage: d.Stage, Turns: d.Turns, Free: d.Free, Models: d.Models}}
}

// Advance moves a run on until it has a Result, and describes its state. Call it about once a second.
// A run without a Template gets the default one. id and title are those of its job.
func (s *Single) Advance(ctx context.Context, run *operations.Run, id, title string) (words string, err error) {
	d := &s.desk
	if world.Now()-d.last > 5*away || d.runs[id] == nil {
		d.began, d.runs = world.Now(), map[string]*runState{}
	}
	d.last = world.Now()
	err = d.advance(ctx, run, machineOf(d.Machines(), run.Worker), cue{ID: id, Title: title})
	run.Said, run.Version = cluster.Plain(run.Said, 400), "" // Older data formats can't store the version.
	if run.Result == "" {
		return d.progress(*run), err
	}
	return describe(*run), err
}

// CancelJobs cancels the test jobs, warm-ups and rehearsal jobs that only the named machine can run.
func (d *Desk) CancelJobs(ctx context.Context, machine string) error {
	return d.cancel(ctx, func(_ *jobs.Job, worker cluster.WorkerID) bool { return path.Dir(string(worker)) == machine })
}

// cancel cancels those of this package's unfinished jobs that match.
func (d *Desk) cancel(ctx context.Context, match func(*jobs.Job, cluster.WorkerID) bool) error {
	var ids []jobs.ID
	look := func(j *jobs.Job) bool {
		if worker := addressee(j); worker != "" && j.State != jobs.Cancelling && match(j, worker) {
			ids = append(ids, j.ID)
		}
		return true
	}
	d.Jobs(func(t *jobs.Table) { t.Waiting(look); t.Held(look) })
	if len(ids) == 0 {
		return nil
	}
	return d.Commit(ctx, &jobs.Cancel{IDs: ids, Reason: jobs.Because(jobs.WhyCancelled, Actor)})
}

// addressee returns the only worker that can run one of this package's jobs, or "" for any other job.
func addressee(j *jobs.Job) cluster.WorkerID {
	if len(j.Classes) == 0 || !IsAutomatic(j) {
		return ""
	}
	address := j.Classes[len(j.Classes)-1]
	return cluster.WorkerID(address[strings.LastIndex(address, " ")+1:])
}

// WithoutStranded leaves out the jobs that only a machine which is leaving can run. Renting another
// machine would not help them.
func WithoutStranded(w *world.World, ids []jobs.ID, leaving func(machine string) bool) (out []jobs.ID) {
	w.Jobs(func(t *jobs.Table) {
		for _, id := range ids {
			j, _ := t.Job(id) // one that has just gone has no addressee
			if worker := addressee(&j); worker == "" || !leaving(path.Dir(string(worker))) {
				out = append(out, id)
			}
		}
	})
	return out
}
