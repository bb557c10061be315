// Package setup follows each GPU machine to its first job, and moves the workshop to another version of
// ComfyUI. It promises that a machine is called ready only when a picture has come back from it, and that
// an update which fails its rehearsal changes nothing.
package setup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Desk is the leader's.
type Desk struct {
	*world.World
	Rehearsals *rehearsal.Desk
	Models     func(context.Context, status.ModelAction) (status.Models, error)
	// Newest looks up the newest ComfyUI release. If it is nil, orders must name a version.
	Newest func(context.Context) (string, error)

	mu    sync.Mutex
	after map[string]status.Task // how far machines are whose ComfyUI runs, by the id of their first job

	lostTemplates []string  // that need a newer version than a fallback
	lostListed    time.Time // when Round last asked a gateway for them
}

// firstJob begins its prompt id: a new leader finds the same job.
func firstJob(m world.Machine) string {
	return fmt.Sprintf("first-job-%.8x", sha256.Sum256(fmt.Append(nil, m.ID, m.Joined)))
}

// Round looks after new machines, and after a trial.
func (d *Desk) Round(ctx context.Context) error {
	after := map[string]status.Task{}
	for _, m := range d.Machines() {
		t := d.beyond(m) // A machine that has run its first job needn't repeat it after a version switch.
		if !m.Report.Installs || m.Report.Tasks[operations.SetUp].Phase != operations.Ready && t.Phase != operations.Ready {
			continue
		}
		if d.NoGPU(m) { // It needs no models, and would not take the test job.
			t = world.Task(m.Name, operations.Progress{Phase: operations.Ready})
		}
		if t.Phase != operations.Ready {
			var more bool
			if t, more = d.fetching(ctx, m); !more {
				t = d.prove(ctx, m, !d.overnightRendersDue())
			}
		}
		after[firstJob(m)] = t
	}
	d.mu.Lock()
	d.after = after
	d.mu.Unlock()
	err := errors.Join(d.pin(ctx), d.try(ctx))
	d.listLostTemplates(ctx)
	return err
}

func (d *Desk) beyond(m world.Machine) status.Task {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t, ok := d.after[firstJob(m)]; ok {
		return t
	}
	return world.Task(m.Name, operations.Progress{Phase: operations.Models})
}

// fetching is how far a machine is with the workshop's models, and whether any are still to come.
func (d *Desk) fetching(ctx context.Context, m world.Machine) (status.Task, bool) {
	t := world.Task(m.Name, operations.Progress{Phase: operations.Models})
	all, err := d.Models(ctx, status.ModelAction{Verb: "show"})
	var size, left, speed int64
	var failures []string
	more := err != nil
	for _, model := range all.Models {
		if model.Wanted == 0 || model.Owner != "" || m.Drain != nil {
			continue
		}
		c := status.ModelCopy{State: status.ModelWaiting}
		if i := slices.IndexFunc(model.Copies, func(c status.ModelCopy) bool { return c.Node == m.ID }); i >= 0 {
			c = model.Copies[i]
		}
		switch size += model.Size; c.State {
		case status.ModelComing, status.ModelWaiting, status.ModelMissing:
			more, left, speed = true, left+max(0, model.Size-c.Have), speed+c.Speed
		case status.ModelFailed:
			failures = append(failures, model.Name+": "+c.Words)
		}
	}
	if !more && failures != nil {
		return world.Task(m.Name, operations.Progress{Phase: operations.Models, Failed: true, Lines: failures}), true
	}
	if t.Left = 0; speed > 0 {
		t.Left = left/speed + 1
	}
	t.Words += fmt.Sprintf(", %s of %s", humanize.Bytes(uint64(size-left)), humanize.Bytes(uint64(size)))
	return t, more
}

// prove has a small picture made there. Any other job that it has done proves as much.
func (d *Desk) prove(ctx context.Context, m world.Machine, mayQueue bool) status.Task {
	p, queued, tries := operations.Progress{Phase: operations.FirstJob}, false, 0
	d.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			if j.State == jobs.Done && j.Ended >= m.Joined && path.Dir(string(j.Worker)) == m.Name {
				p = operations.Progress{Phase: operations.Ready}
				return false
			}
			if !strings.HasPrefix(j.ID.Prompt, firstJob(m)) {
				return true
			}
			if tries, queued = tries+1, queued || !j.State.Ended() || world.Now()-j.Ended < 60_000; j.Failure != nil {
				p.Failed, p.Lines = true, []string{j.Failure.Message.Say()}
			}
			return true
		})
	})
	if ready := m.Ready(); p.Phase != operations.Ready && !queued && tries < 5 && len(ready) > 0 && mayQueue {
		if err := d.Rehearsals.Stage.First(ctx, ready[0].ID, fmt.Sprint(firstJob(m), "-", tries)); err != nil {
			p.Failed, p.Lines = true, []string{life.Sentence(err)}
		}
	}
	return world.Task(m.Name, p)
}

// overnightRendersDue reports whether a night is open and has work, which a test job would only delay.
func (d *Desk) overnightRendersDue() (due bool) {
	now := world.Now()
	d.Dailies(func(renders *dailies.Table, queue *jobs.Table) {
		night := renders.Night(now)
		canRun := night.Open(now) && (night.Budget == 0 || night.Spent < night.Budget)
		due = canRun && slices.ContainsFunc(renders.All(), func(r dailies.Daily) bool { return r.NeedsGPU(queue, now) })
	})
	return due
}

// Show adds the versions, and what each machine is at.
func (d *Desk) Show(p *status.Plan, _ status.Order) {
	table := d.Operations()
	s, version := table.Software, table.Version()
	p.Software, p.Release = s, d.describeRelease(table)
	for _, m := range d.Machines() {
		first, starts := m.Report.Tasks[operations.SetUp]
		if !starts {
			continue
		}
		t := world.Task(m.Name, first)
		if first.Phase == operations.Ready && m.Report.Installs {
			t = d.beyond(m)
		} else if m.Report.Candidate != "" && m.Report.Version == "" && first.Phase == operations.Starting && !first.Failed {
			t.Words = "checking release " + m.Report.Candidate
		}
		purpose := status.PurposeSetUp
		if its, ok := m.Report.Tasks[operations.VersionKey(version)]; ok {
			t, purpose = world.Task(m.Name, its), status.PurposeSwitch
			t.Words = "switching to " + version + ": " + t.Words
		} else if its, ok := m.Report.Tasks[operations.TrialKey(s.Trial)]; ok {
			t, purpose = world.Task(m.Name, its), status.PurposeTrial
			t.Words = s.Trial + " (trial): " + t.Words
		}
		if check, failed := m.Report.FailedGPUCheck(); failed {
			t, purpose = world.Task(m.Name, operations.Progress{Phase: operations.Starting, Failed: true, Lines: check.Lines}), status.PurposeSetUp
			t.Words, t.Cure = fmt.Sprintf("failed its GPU check: %q", check.Cause), cure.OutOfService.Say()
		}
		p.Machines = append(p.Machines, status.SetUp{Task: t, Version: m.Report.Version, Purpose: purpose})
	}
}

// GetsOn reports whether a machine is installing or fetching, and has not failed at it: it has no jobs, yet is not idle.
func (d *Desk) GetsOn(name string) bool {
	var p status.Plan
	d.Show(&p, status.Order{})
	return slices.ContainsFunc(p.Machines, func(m status.SetUp) bool {
		return m.Node == name && !m.Failed && m.Left > 0 && m.Phase != operations.FirstJob
	})
}

// Concerns are the machines that do not get on. A missing GPU, model, a failed GPU check and a ComfyUI of
// the owner's that keeps ending have their own lines.
func (d *Desk) Concerns() (out []status.Problem) {
	var p status.Plan
	d.Show(&p, status.Order{})
	failedCheck := map[string]bool{}
	for _, m := range d.Machines() {
		_, failedCheck[m.Name] = m.Report.FailedGPUCheck()
	}
	for _, m := range p.Machines {
		if m.Failed && !failedCheck[m.Node] && m.Phase != operations.Driver && m.Phase != operations.Models && (m.Phase != operations.Starting || m.Version != "") {
			out = append(out, d.setupProblem(m))
		}
	}
	return append(out, d.releaseConcerns()...)
}

func (d *Desk) setupProblem(m status.SetUp) status.Problem {
	p := condition.SetupFailed.New(condition.Args{Node: m.Node, Detail: "machine " + m.Node + ": " + m.Words, Cure: cure.LastLines.Say(m.Cure)})
	if m.Purpose == status.PurposeSetUp && slices.ContainsFunc(d.Operations().Renting.Machines, func(row operations.Rented) bool {
		return row.Hosts(m.Node) && row.Ready == 0 && !row.Adopted
	}) {
		p.Summary += " It " + m.Words + "."
		p.Advice += fmt.Sprintf(" If it keeps failing for %d minutes, the machine is released, and replaced if needed.", health.StepLimit/time.Minute.Milliseconds())
	}
	return p
}
