package prompts

import (
	"cmp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
)

// Outlook describes what a user's next job would wait for.
type Outlook struct {
	GPU          bool   // one is online
	Starting     bool   // a rented one is being set up
	PaidWorker   bool   // the job needs no GPU, and a worker for paid services is online
	Held         string // why the job could not start, as a clause
	AfterOwnJobs int64  // when the last of the user's waiting jobs starts, in milliseconds since 1970; 0 if unknown
}

// Outlook returns a user's Outlook.
func (p *Queue) Outlook(user cluster.User) Outlook {
	out := Outlook{GPU: p.gpuThere(), Starting: p.gpuStarting(), Held: cmp.Or(p.held(user), p.stopped())}
	if p.cfg.Turns != nil {
		for _, turn := range p.cfg.Turns(user) {
			out.AfterOwnJobs = max(out.AfterOwnJobs, turn.Start)
		}
	}
	return out
}

func (p *Queue) operations() operations.Table {
	if tables, ok := p.cfg.Tables.(interface{ Operations() operations.Table }); ok {
		return tables.Operations()
	}
	return operations.Table{}
}

func (p *Queue) gpuStarting() bool {
	return slices.ContainsFunc(p.operations().Renting.Machines, func(m operations.Rented) bool { return m.Stage.Active() && m.Ready == 0 })
}

// AfterClass reports whether class has ended, with a sentence about the next one if that is planned.
func (p *Queue) AfterClass(zone cluster.TimeZone) (ended bool, next string) {
	if p.cfg.OnDemand != nil {
		_, ended = p.cfg.OnDemand()
	}
	if !ended {
		return false, ""
	}
	for _, step := range p.operations().Timetable.Steps { // A class starts with its first class mode.
		at := time.UnixMilli(step.At)
		if at.After(p.cfg.Now()) && !step.Skipped && !slices.Contains([]string{operations.WarmUp, string(policy.WindDown), operations.End}, step.Do) {
			return true, "The next class starts on " + zone.In(at).Format("Monday 2 January") + " at " + zone.Clock(at) + "."
		}
	}
	return true, ""
}

// PaidOutlook is Outlook for a graph that has a paid node.
func (p *Queue) PaidOutlook(user cluster.User, graph *workflow.Graph) Outlook {
	if p.paidWorkerOnline() && submit.NeedsNoGPU(graph.Classes(), p.cfg.Known.Info()) {
		return Outlook{PaidWorker: true, Held: p.held(user)}
	}
	return p.Outlook(user)
}

func (p *Queue) paidWorkerOnline() bool { return p.cfg.PaidWorker != nil && p.cfg.PaidWorker() }

// hasPaidTurn reports whether a waiting job only calls a paid service and has a worker to wait for.
// It then starts even if every GPU is offline or stopped.
func hasPaidTurn(j *jobs.Job, turn jobs.Turn, workerOnline bool) bool {
	isNew := turn.Position == 0 && turn.Reason == "" // The leader hasn't forecast it yet.
	return j.PaidOnly && (turn.Worker != "" || isNew && workerOnline)
}

// onlyPaidTurns reports whether a user has waiting jobs, and hasPaidTurn holds for all of them.
func (p *Queue) onlyPaidTurns(u cluster.User) bool {
	var open []jobs.Job
	p.cfg.Tables.Jobs(func(t *jobs.Table) { open = t.Open(u) })
	open = slices.DeleteFunc(open, func(j jobs.Job) bool { return j.State != jobs.Pending })
	if len(open) == 0 || !open[0].PaidOnly || p.cfg.Turns == nil {
		return false
	}
	turns, online := p.cfg.Turns(u), p.paidWorkerOnline()
	return !slices.ContainsFunc(open, func(j jobs.Job) bool { return !hasPaidTurn(&j, turns[j.ID], online) })
}
