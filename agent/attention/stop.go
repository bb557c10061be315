package attention

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Supply holds what Stopped needs to know and a view doesn't say.
type Supply struct {
	BudgetSpent bool
	OnDemand    bool   // a queued job rents or wakes a machine
	AfterClass  bool   // but not now, because the class has ended
	Arriving    bool   // a rented machine is on its way
	AtLimit     bool   // no further machine may be rented
	FullDisk    string // the server whose full disk blocks all jobs, if any
}

// Stopped says why no job can start until someone acts, or else why one would have to wait for a
// GPU. Both are empty while a GPU accepts jobs. seen must already have its Attention list.
func Stopped(seen status.View, s Supply) (*status.Stop, status.Standby) {
	if stop := workshopStop(seen.Head, s); stop != nil {
		return stop, ""
	}
	g := surveyGPUs(seen)
	rentingFault := slices.IndexFunc(seen.Attention, func(p status.Problem) bool { return p.Cause == "renting paused" })
	if rentingFault < 0 {
		rentingFault = slices.IndexFunc(seen.Attention, func(p status.Problem) bool {
			return p.Cause == "renting" || p.Cause == "replicas" || p.Level == status.Fail && strings.HasPrefix(p.Cause, "dry run")
		})
	}
	canAdd := s.OnDemand && !s.AtLimit
	switch {
	case g.accepting:
		return nil, ""
	case g.starting:
		return nil, status.StandbyStarting
	case s.BudgetSpent && (g.byBudget || s.OnDemand || g.stop == nil || g.stop.Cause == status.StopGPUsOffline):
		return &status.Stop{Cause: status.StopBudgetSpent, Short: "budget spent", What: "the budget has been spent, so paid GPUs can't start jobs", Cure: cure.RaiseBudget.Say()}, ""
	case s.Arriving && !g.setupFailed:
		return nil, status.StandbyStarting
	case canAdd && s.AfterClass && (g.stop == nil || g.stop.Cause != status.StopClassEnded):
		stop := &status.Stop{Cause: status.StopClassEnded, Short: "class ended", What: "the class has ended, so new jobs won't start a paid GPU", Cure: cure.SeeTimetable.Say()}
		if seen.Head.Renting {
			stop.Cure = cure.RentForNow.Say()
		}
		return stop, ""
	case canAdd && !s.AfterClass && rentingFault >= 0:
		p := seen.Attention[rentingFault]
		return &status.Stop{Cause: status.StopCannotRent, Short: "can't rent a GPU", What: p.What, Cure: p.Cure}, ""
	case canAdd && !s.AfterClass, g.stop == nil && s.OnDemand:
		return nil, status.StandbyOnDemand
	}
	return cmp.Or(g.stop, &status.Stop{Cause: status.StopNoGPU, Short: "no GPU", What: "no GPUs are accepting jobs", Cure: cure.AddGPU.Say()}), ""
}

// workshopStop returns a cause that applies whatever the GPUs are doing.
func workshopStop(h status.Head, s Supply) *status.Stop {
	switch {
	case s.FullDisk != "":
		return &status.Stop{Cause: status.StopDiskFull, Short: "disk full", What: fmt.Sprintf("the disk on %s is too full to accept new jobs", s.FullDisk), Cure: cure.LargerDisk.Say(), Node: s.FullDisk}
	case h.Leader == "":
		return &status.Stop{Cause: status.StopNoLeader, Short: "no leader", What: "the workshop has no leader", Cure: cure.LeaderSoon.Say()}
	case h.Course != nil && h.Course.Ended != 0:
		return &status.Stop{Cause: status.StopCourseEnded, Short: "course ended", What: "the course has ended, so participants can't run jobs"}
	case h.Paused:
		return &status.Stop{Cause: status.StopQueuePaused, Short: "queue paused", What: "the queue is paused", Cure: cure.Resume.Say()}
	}
	return nil
}

// gpuSurvey sums up the workshop's GPUs.
type gpuSurvey struct {
	accepting, starting   bool
	byBudget, setupFailed bool
	stop                  *status.Stop // of the GPU that is easiest to bring back
}

func surveyGPUs(seen status.View) (g gpuSurvey) {
	easiest := []status.StopCause{status.StopGPUsPaused, status.StopClassEnded, status.StopOutOfService, status.StopGPUFailed, status.StopGPUsOffline}
	now := time.UnixMilli(seen.Now)
	for _, w := range seen.Workers {
		var drainedBy string
		if i := slices.IndexFunc(seen.Nodes, func(n status.Node) bool { return n.Name == w.Node }); i >= 0 {
			drainedBy = seen.Nodes[i].Drained
		}
		scope := "worker/" + string(w.ID)
		paused := slices.ContainsFunc(seen.Head.Pauses, func(p status.Pause) bool { return p.Scope == scope })
		setup := slices.IndexFunc(seen.Attention, func(p status.Problem) bool { return p.Cause == "set-up@"+w.Node })
		stop := &status.Stop{Node: w.Node, Worker: string(w.ID)}
		switch offline := w.State == reports.WorkerGone || w.State == reports.WorkerSilent; {
		case drainedBy == status.DrainedByBudget:
			g.byBudget = true
			continue
		case drainedBy == status.DrainedByRenting, offline && drainedBy != "": // it was given back
			continue
		case offline:
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopGPUsOffline, "GPUs offline", "machine "+w.Node+" is offline", cure.AddGPU.Say()
		case drainedBy == status.DrainedByTimetable:
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopClassEnded, "class ended", "the timetable paused new jobs on "+w.Node+" at the end of class", cure.Undrain.Say(w.Node)
		case drainedBy != "":
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopGPUsPaused, "GPUs paused", drainedBy+" paused new jobs on "+w.Node, cure.Undrain.Say(w.Node)
		case paused:
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopGPUsPaused, "GPUs paused", "new jobs are paused on GPU "+string(w.ID), cure.ResumeScope.Say(scope)
		case reports.Answers(w):
			g.accepting = true
			continue
		case setup >= 0:
			g.setupFailed = true
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopGPUFailed, "GPU setup failed", seen.Attention[setup].What, seen.Attention[setup].Cure
		case reports.Starts(w) || reports.AtHand(w, now):
			g.starting = true
			continue
		case reports.DiskIsFull(w):
			stop.Worker = "" // The fix applies to the machine.
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopGPUFailed, "GPU machine's disk full", "the disk on the GPU machine "+w.Node+" is full", cure.GPUDisk.Say()
		case w.State == workerOutOfService:
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopOutOfService, "GPU out of service", describeFault(w), workerCure(w)
		default:
			stop.Cause, stop.Short, stop.What, stop.Cure = status.StopGPUFailed, "GPU not working", describeFault(w), workerCure(w)
		}
		if g.stop == nil || slices.Index(easiest, stop.Cause) < slices.Index(easiest, g.stop.Cause) {
			g.stop = stop
		}
	}
	return g
}

// workerOutOfService is the state of a worker that was cordoned.
const workerOutOfService = "takes no jobs"

// describeFault leaves out the duration, so that the view's head doesn't change every second.
func describeFault(w status.Worker) string {
	w.Since = 0
	return reports.Doing(w, time.Time{})
}

func workerCure(w status.Worker) string {
	if w.Ours {
		return cure.WorkerLog.Say(w.ID)
	}
	return cure.StartComfyUI.Say()
}

// WithStopAdvice replaces the general advice for a workshop without a GPU with the fix for its cause.
func WithStopAdvice(problems []status.Problem, stop *status.Stop) []status.Problem {
	if stop == nil || stop.Cause != status.StopBudgetSpent && stop.Cause != status.StopClassEnded && stop.Cause != status.StopCannotRent {
		return problems
	}
	for i, p := range problems {
		if p.Cause == status.NoGPU {
			problems[i].Cure = stop.Cure
		}
	}
	return problems
}
