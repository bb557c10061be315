// Package rehearsal runs every template on every GPU machine, as jobs of the instructor's own: the way that
// the class's jobs will go. It promises that a template passes only when its files have arrived and were
// read, and that one which fails holds up no other. The queue learns their durations as it does any job's.
package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/templatecheck"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Desk is the leader's.
type Desk struct {
	*world.World
	Stage Remote
	Turns func(cluster.User) map[jobs.ID]jobs.Turn
	Offer func(device string) jobs.Price // of one such GPU for rent, if that is known
	// Free empties a worker's memory and cache, so that a run's figures are its own.
	Free func(context.Context, cluster.NodeID, cluster.WorkerID) error
	// Models shows the state of every model on every machine.
	Models func(context.Context, status.ModelAction) (status.Models, error)

	runs        map[string]*runState // by cue id; only Round uses it
	began, last int64                // of this node's unbroken rounds: before them no machine reported to it
}

// Verbs returns the operations for rehearsals.
func (d *Desk) Verbs() api.Table {
	return api.Table{
		orders.Op("rehearsal.start", "rehearsal/begin", d.Start, "Start a rehearsal.", &operations.SetRehearsal{}),
		orders.Op("rehearsal.stop", "rehearsal/stop", d.Stop, "Stop the rehearsal.", &operations.SetRehearsal{}),
	}
}

// Do runs the operation that an order's verb selects.
func (d *Desk) Do(ctx context.Context, o status.Order) (string, error) {
	return orders.Run(ctx, d.Verbs(), o)
}

// Start begins a rehearsal on every machine.
func (d *Desk) Start(ctx context.Context, in orders.Rehearsal) (string, error) {
	return "Rehearsal started.", d.Begin(ctx, d.awaitMachines(ctx), in.Templates, "")
}

// Begin plans some templates, or all, for one worker of each kind of GPU on each machine: machines differ
// in their models too.
func (d *Desk) Begin(ctx context.Context, on []world.Machine, only []string, trial string) error {
	var names []string
	if err := d.Stage(ctx, verbTemplates, only, &names); err != nil {
		return err
	}
	var runs []operations.Run
	for _, name := range names {
		for _, m := range on {
			workers := m.Available()
			if trial != "" {
				workers = m.GPUs() // the update may fix a ComfyUI that does not start
			}
			for _, w := range slices.CompactFunc(slices.Clone(workers), func(a, b status.Worker) bool { return a.Device == b.Device }) {
				runs = append(runs, operations.Run{Template: name, Worker: w.ID, Device: w.Device})
			}
		}
	}
	return d.Edit(ctx, func(t operations.Table) (cluster.Command, error) {
		r := t.Rehearsal
		switch {
		case r.Running():
			return nil, cluster.Errorf(cluster.Conflict, "A rehearsal is already running. %s", cure.StopRehearsal.Say())
		case len(runs) == 0:
			return nil, cluster.Errorf(cluster.Conflict, "Can't start a rehearsal because no GPUs are accepting jobs, or there are no templates. %s", cure.Doctor.Say())
		case len(runs) > operations.MaxRuns:
			return nil, cluster.Errorf(cluster.TooLarge, "This rehearsal needs %d jobs, but the limit is %d. Specify only the templates you need.", len(runs), operations.MaxRuns)
		}
		r.Began, r.Ended, r.Trial, r.Runs, r.Proofs = world.Now(), 0, trial, runs, templatecheck.Proofs(t)
		return &operations.SetRehearsal{Rehearsal: r}, nil
	})
}

// Stop ends the rehearsal, if one is running.
func (d *Desk) Stop(ctx context.Context, _ orders.Base) (string, error) {
	return "Rehearsal stopped.", d.Edit(ctx, func(t operations.Table) (cluster.Command, error) {
		r := t.Rehearsal
		if !r.Running() {
			return nil, nil
		}
		r.Ended, r.Runs = world.Now(), slices.Clone(r.Runs)
		for i := range r.Runs {
			r.Runs[i].Result, r.Runs[i].SecondDue = cmp.Or(r.Runs[i].Result, operations.Stopped), false
		}
		return &operations.SetRehearsal{Rehearsal: r}, nil
	})
}

// Round moves each GPU's run on.
func (d *Desk) Round(ctx context.Context) error {
	if world.Now()-d.last > 5*away {
		d.began = world.Now()
	}
	d.last = world.Now()
	t := d.Operations()
	r, machines, busy := t.Rehearsal, d.Machines(), map[cluster.WorkerID]bool{}
	if err := d.sweep(ctx, r, machines); err != nil || !r.Running() {
		d.runs = nil
		return err
	}
	if r.Trial != "" && r.Trial != t.Software.Trial {
		_, err := d.Stop(ctx, orders.Base{})
		return err
	}
	if r.Runs = slices.Clone(r.Runs); d.runs == nil {
		d.runs = map[string]*runState{}
	}
	r.Proofs = templatecheck.Proofs(t)
	var errs []error
	for i := range r.Runs {
		if run := &r.Runs[i]; (run.Result == "" || run.SecondDue) && !busy[run.Worker] {
			errs = append(errs, d.advanceRun(ctx, t, &r, i, machineOf(machines, run.Worker)))
			run.Said, busy[run.Worker] = cluster.Plain(run.Said, 400), run.Result == "" || run.SecondDue
		}
	}
	if Unfinished(r) == 0 {
		if r.Ended = world.Now(); passed(r) {
			r.Shares = nil
			for _, m := range machines {
				if m.Report.Share != "" {
					r.Shares = append(r.Shares, m.Report.Share)
				}
			}
		}
	}
	if !slices.Equal(r.Runs, t.Rehearsal.Runs) {
		errs = append(errs, d.Commit(ctx, &operations.SetRehearsal{Rehearsal: r}))
	}
	return errors.Join(errs...)
}

// advanceRun advances the first or second take of r's run i, and records its proof and timing in r.
func (d *Desk) advanceRun(ctx context.Context, t operations.Table, r *operations.Rehearsal, i int, m world.Machine) error {
	run := &r.Runs[i]
	if run.Result == "" {
		err := d.advance(ctx, run, m, cue{ID: fmt.Sprint(prefix, r.Began, "-", i), Trial: r.Trial})
		r.Proofs = templatecheck.Record(r.Proofs, t, *run, workerOf(m, run.Worker), m.Report.Version)
		if run.Result != operations.Passed || r.Trial != "" {
			return err
		}
		r.Timings = operations.WithTiming(r.Timings, d.timingOf(t, *run, m))
		run.Said, run.SecondDue = "", d.Level() >= operations.SecondTakeLevel
		if err != nil || !run.SecondDue {
			return err
		}
	}
	if run.Drafted {
		return d.advanceDraft(ctx, run, m)
	}
	millis, err := d.advanceSecond(ctx, run, m)
	if millis > 0 {
		timing := d.timingOf(t, *run, m)
		timing.SecondMillis = millis
		r.Timings = operations.WithTiming(r.Timings, timing)
	}
	if err != nil || run.SecondDue {
		return err
	}
	return d.chooseDraft(ctx, r, run)
}

// Actor is who acts, in the audit and at a cancelled job.
const Actor = jobs.RehearsalActor

const prefix = "rehearsal-" // of its jobs' ids

func machineOf(all []world.Machine, w cluster.WorkerID) (found world.Machine) {
	for _, m := range all {
		if m.Name == path.Dir(string(w)) && m.Seen >= found.Seen {
			found = m
		}
	}
	return found
}

func workerOf(m world.Machine, id cluster.WorkerID) status.Worker {
	if i := slices.IndexFunc(m.Workers, func(w status.Worker) bool { return w.ID == id }); i >= 0 {
		return m.Workers[i]
	}
	return status.Worker{}
}

// away is how long a machine may be silent before its jobs are given up.
const away = 60_000

// sweep cancels the jobs of runs that are over, and those that wait for one machine which has gone: they
// would wait for ever, and wake paid machines.
func (d *Desk) sweep(ctx context.Context, r operations.Rehearsal, machines []world.Machine) error {
	return d.cancel(ctx, func(j *jobs.Job, worker cluster.WorkerID) bool {
		over := strings.HasPrefix(j.ID.Prompt, prefix) && (!r.Running() || j.Created < r.Began ||
			slices.ContainsFunc(r.Runs, func(run operations.Run) bool {
				draft, full := draftJobs(run)
				return run.Result != "" && (run.Job == j.ID || secondJob(run) == j.ID && (run.Drafted || !run.SecondDue) ||
					(draft == j.ID || full == j.ID) && !run.SecondDue)
			}))
		return over || world.Now()-max(d.began, machineOf(machines, worker).Seen) > 2*away
	})
}

// patience is how long a run's job may wait while its GPU does nothing else, counted from the arrival of its
// last model. It is also how long a gateway may fail to queue or check a run.
const patience = 2 * 60_000

// blockedLimit is how long a run's job may go without an expected start time while no model of it is downloading.
// Unlike patience, it also applies while the GPU keeps running other jobs or restarting.
const blockedLimit = 10 * 60_000

// runState tracks an unfinished run in the leader's memory. A new leader restarts its time limits.
type runState struct {
	downloads    downloadWatch
	peak         int64 // bytes of VRAM
	scheduledAt  int64 // when its job last had an expected start time
	failingSince int64 // 0 unless the gateway's last answer was an error
}

// advance moves a run on, and fails it if the gateway keeps answering with errors.
func (d *Desk) advance(ctx context.Context, run *operations.Run, m world.Machine, c cue) error {
	if d.runs[c.ID] == nil {
		d.runs[c.ID] = &runState{scheduledAt: world.Now()}
	}
	state := d.runs[c.ID]
	err := d.step(ctx, run, m, c, state)
	switch {
	case err == nil:
		state.failingSince = 0
	case state.failingSince == 0:
		state.failingSince = world.Now()
	case world.Now()-state.failingSince > patience:
		run.Result, run.Said = operations.Failed, "the rehearsal could not run: "+life.Sentence(err)
	}
	return err
}

func (d *Desk) step(ctx context.Context, run *operations.Run, m world.Machine, c cue, state *runState) error {
	j, queued := d.Job(run.Job)
	w := workerOf(m, run.Worker)
	if j.Started > 0 {
		state.peak = max(state.peak, w.VRAM-w.VRAMFree)
	}
	switch {
	case j.State == jobs.Done:
		run.Millis, run.VRAM = cmp.Or(j.GpuDone, j.Ended)-j.Started, state.peak
		return d.Stage(ctx, verbLook, *run, run)
	case j.State == jobs.Failed && j.Failure != nil:
		run.Result, run.Said = operations.Failed, strings.TrimPrefix(j.Failure.NodeType+": "+j.Failure.Message.Say(), ": ")
		run.OutOfMemory = j.Failure.OutOfMemory()
	case j.State.Ended() || !queued && run.Job.Prompt != "":
		run.Result = operations.Stopped
	case world.Now()-max(d.began, m.Seen) > away:
		run.Result, run.Said = operations.Failed, "the GPU machine is not responding"
	case !queued:
		return d.queue(ctx, run, m, c)
	case j.State == jobs.Pending || j.State == jobs.Held:
		return d.await(ctx, run, &j, m.ID, w, state)
	}
	return nil
}

// queue asks a gateway for the run's job.
func (d *Desk) queue(ctx context.Context, run *operations.Run, m world.Machine, c cue) error {
	if c.First == "" {
		_ = d.Free(ctx, m.ID, run.Worker) // not while it runs somebody's job
	}
	c.Run = *run
	if err := d.Stage(ctx, verbQueue, c, run); err != nil || run.Result != operations.Refused {
		return err
	}
	if models := d.Catalogue().WithoutLink(run.Template); len(models) > 0 {
		run.Said = noLink(models[0]) + " (ComfyUI: " + run.Said + ")"
	}
	return nil
}

// await fails a run whose job has not started and is not going to.
func (d *Desk) await(ctx context.Context, run *operations.Run, j *jobs.Job, node cluster.NodeID, w status.Worker, state *runState) error {
	turn := d.Turns(j.ID.User)[j.ID]
	if turn.Start != 0 {
		state.scheduledAt = world.Now()
	}
	if len(j.Models) > 0 {
		all, err := d.Models(ctx, status.ModelAction{Verb: "show"})
		if err != nil {
			return fmt.Errorf("model status is unavailable: %w", err)
		}
		// A job with a start time has its models: an attached ComfyUI may have files that the agent does not see.
		if why := state.downloads.observe(all.Models, j.Models, node); why != "" && turn.Start == 0 {
			run.Result, run.Said = operations.Failed, why
			return nil
		}
	}
	since := max(j.Created, d.began, state.downloads.active)
	idle := w.Job == nil && world.Now()-max(since, w.Since) > patience
	if idle || world.Now()-max(since, state.scheduledAt) > blockedLimit {
		run.Result, run.Said = operations.Failed, "the job did not start: "+cmp.Or(turn.Reason, string(j.State))
	}
	return nil
}
