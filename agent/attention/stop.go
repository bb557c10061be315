package attention

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	gpurole "github.com/ahelme/comfyume/roles/gpu"
)

// Supply holds what Stopped needs to know and a view doesn't say.
type Supply struct {
	BudgetSpent bool
	OnDemand    bool   // a queued job rents or wakes a machine
	AfterClass  bool   // but not now, because the class has ended
	Arriving    bool   // a rented machine is on its way
	AtLimit     bool   // no further machine may be rented
	Unplanned   bool   // the course has never had a class in its timetable
	FullDisk    string // the server whose full disk blocks all jobs, if any
	LostAt      int64  // when the last working rental was released, if it had failed or been reclaimed
	NoGateway   bool   // no gateway that participants can reach
	NoStorage   bool   // no online server stores files
	GPUJobs     bool   // a waiting job needs a GPU
	HourlyCost  string // of the machines that are being billed, such as "€2.30"; "" if none are
}

// stop is a condition that keeps every job from starting.
type stop struct {
	cause   status.StopCause
	short   string
	problem status.Problem
}

// status returns the stop for the status bar, with the text and button of its row. s may be nil.
func (s *stop) status(seen status.View) *status.Stop {
	if s == nil {
		return nil
	}
	row, subject := condition.Row(s.problem, seen.Attention), s.problem.Subject
	node, _, _ := strings.Cut(string(subject.Worker), "/")
	return &status.Stop{
		Cause: s.cause, Short: s.short, What: row.What, Cure: row.Cure, Condition: row.Condition,
		Node: cmp.Or(subject.Node, node), Worker: string(subject.Worker),
	}
}

// Stopped says why no job can start until someone acts, or else why one would have to wait for a
// GPU. Both are empty while a GPU accepts jobs. seen must already have its Attention list.
func Stopped(seen status.View, s Supply) (*status.Stop, status.Standby) {
	seen.Attention, seen.Readiness, seen.Unlisted = slices.Clone(seen.Attention), nil, nil
	AddStop(&seen, s, nil)
	return seen.Head.Stopped, seen.Head.Standby
}

// gpuStop says why no GPU accepts jobs, or that one will without help.
func gpuStop(seen status.View, s Supply, arriving func(node string) bool) (*stop, status.Standby) {
	g := surveyGPUs(seen, arriving)
	rentingFault := slices.IndexFunc(seen.Attention, func(p status.Problem) bool { return p.Blocks == status.BlocksRenting })
	canAdd := s.OnDemand && !s.AtLimit
	lost, ordered := jobsLostTheirGPU(seen, s, arriving), s.Arriving && !g.setupFailed
	replaceable := slices.IndexFunc(seen.Machines, isReplaceable)
	switch {
	case g.accepting:
		return nil, ""
	case lost && (g.starting || ordered && !s.BudgetSpent):
		return lostStop(seen, arriving), ""
	case g.starting:
		return nil, status.StandbyStarting
	case s.BudgetSpent && (g.byBudget || s.OnDemand || g.stop == nil || g.stop.cause == status.StopGPUsOffline):
		return &stop{status.StopBudgetSpent, "budget spent", condition.BudgetExhausted.New(condition.Args{Detail: "the budget has been spent, so paid GPUs can't start jobs"})}, ""
	case ordered:
		return nil, status.StandbyStarting
	case canAdd && rentingFault >= 0 && condition.PracticeWaiting.Is(seen.Attention[rentingFault]):
		return &stop{status.StopClassEnded, "saving for class", seen.Attention[rentingFault]}, ""
	case canAdd && s.AfterClass && (g.stop == nil || g.stop.cause != status.StopClassEnded):
		kind := condition.ClassEnded
		if seen.Head.Renting {
			kind = condition.BetweenClasses
		}
		return &stop{status.StopClassEnded, "class ended", kind.New(condition.Args{Detail: "the class has ended, so new jobs won't start a paid GPU"})}, ""
	case canAdd && !s.AfterClass && rentingFault >= 0:
		return &stop{status.StopCannotRent, "can't rent a GPU", seen.Attention[rentingFault]}, ""
	case replaceable >= 0 && (g.stop == nil || g.stop.cause == status.StopGPUsOffline):
		return &stop{status.StopGPUsOffline, "GPUs not responding", notResponding(seen.Machines[replaceable], seen)}, ""
	case lost && s.OnDemand:
		return cmp.Or(g.stop, lostStop(seen, arriving)), ""
	case g.stop != nil && slices.ContainsFunc(seen.Machines, isBrokenRental): // No other is rented before its deadline.
		return g.stop, ""
	case canAdd && !s.AfterClass, g.stop == nil && s.OnDemand:
		return nil, status.StandbyOnDemand
	}
	kind := condition.NoGPU
	if s.Unplanned && seen.Counts.Waiting == 0 {
		kind = condition.NoGPUYet
	}
	return cmp.Or(g.stop, &stop{status.StopNoGPU, "no GPU", kind.New(condition.Args{Detail: "no GPUs are accepting jobs"})}), ""
}

// workshopStop returns a cause that applies whatever the GPUs are doing.
func workshopStop(seen status.View, s Supply) *stop {
	for _, p := range seen.Attention {
		if condition.Superseded.Is(p) || condition.DiskFailing.Is(p) && p.Subject.Node == seen.Head.Node {
			return &stop{status.StopCause(p.Code), p.Short, p}
		}
	}
	switch h := seen.Head; {
	case s.FullDisk != "":
		detail := fmt.Sprintf("the disk on %s is too full to accept new jobs", s.FullDisk)
		return &stop{status.StopDiskFull, "disk full", condition.StorageFull.New(condition.Args{Node: s.FullDisk, Detail: detail})}
	case h.Leader == "":
		return &stop{status.StopNoLeader, "servers offline", condition.ReadOnly.New(condition.Args{Detail: "the workshop has no leader"})}
	case s.NoStorage:
		return &stop{status.StopNoStorage, "participants can't connect", noStorage(s)}
	case s.NoGateway:
		return &stop{status.StopNoGateway, "participants can't connect", noGateway(h, s)}
	case courseEnded(h):
		return &stop{status.StopCourseEnded, "course ended", condition.CourseEnded.New(condition.Args{})}
	case h.Paused:
		return &stop{status.StopQueuePaused, "queue paused", condition.QueuePaused.New(condition.Args{Detail: "the queue is paused"})}
	}
	return nil
}

func noGateway(h status.Head, s Supply) status.Problem {
	detail := "no online server is serving the workshop's web address"
	if h.TakenOver {
		detail = "the standby has taken over, but has no spare address for participants"
	}
	return condition.NoGateway.New(condition.Args{Detail: detail + s.costNote()})
}

func noStorage(s Supply) status.Problem {
	return condition.NoStorage.New(condition.Args{Detail: "no online server can store results, so jobs can't finish" + s.costNote()})
}

func (s Supply) costNote() string {
	if s.HourlyCost == "" {
		return ""
	}
	return ". Paid GPUs are still costing " + s.HourlyCost + " an hour"
}

func courseEnded(h status.Head) bool { return h.Course != nil && h.Course.Ended != 0 }

// gpuSurvey sums up the workshop's GPUs.
type gpuSurvey struct {
	accepting, starting   bool
	byBudget, setupFailed bool
	stop                  *stop // of the GPU that is easiest to bring back
}

func surveyGPUs(seen status.View, arriving func(node string) bool) (g gpuSurvey) {
	easiest := []status.StopCause{status.StopGPUsPaused, status.StopClassEnded, status.StopOutOfService, status.StopGPUFailed, status.StopGPUsOffline}
	for _, w := range seen.Workers {
		state, actor := gpuState(seen, w), drainedBy(seen, w.Node)
		offline := state == status.MachineNotResponding || state == status.MachineOffline
		pause, setup, overdue := gpuPause(seen, w), setupFailure(seen, w), overdueProblem(seen, w.Node)
		var found *stop
		switch {
		case state == status.MachineIdle, state == status.MachineRendering:
			g.accepting = true
		case state == status.MachineSettingUp, state == status.MachineStarting:
			g.starting = true
		case actor == status.DrainedByBudget:
			g.byBudget = true
		case state == status.MachineFinishing, state == status.MachineDeleting, state == status.MachineDeleted:
		case actor == status.DrainedByRenting, offline && actor != "": // it was given back
		case state == status.MachineOffline && hasStopped(seen, w.Node):
		case offline:
			found = &stop{status.StopGPUsOffline, "GPUs offline", condition.GPUMachineOffline.New(condition.Args{Node: w.Node, Detail: "machine " + w.Node + " is offline"})}
		case actor == status.DrainedByTimetable:
			found = &stop{status.StopClassEnded, "class ended", machinePaused(w.Node, actor)}
		case actor != "":
			found = &stop{status.StopGPUsPaused, "GPUs paused", machinePaused(w.Node, actor)}
		case pause >= 0:
			found = &stop{status.StopGPUsPaused, "GPUs paused", pauseProblem(seen.Head.Pauses[pause], seen)}
		case setup >= 0:
			g.setupFailed, found = true, &stop{status.StopGPUFailed, "GPU setup failed", seen.Attention[setup]}
		default:
			found = workerStop(workerProblem(w, seen, arriving), seen)
			if overdue >= 0 && w.State != string(gpurole.Cordoned) { // That state has a fix of its own.
				found = &stop{status.StopGPUFailed, "GPU not working", seen.Attention[overdue]}
			}
			g.starting = g.starting || found == nil
		}
		if found != nil && (g.stop == nil || slices.Index(easiest, found.cause) < slices.Index(easiest, g.stop.cause)) {
			g.stop = found
		}
	}
	return g
}

// gpuState counts a GPU without a row as deleted: its rental has joined again under another name.
func gpuState(seen status.View, w status.Worker) status.MachineState {
	return cmp.Or(seen.ActivityOf(w).State, status.MachineDeleted)
}

// workerStop returns nil for a worker that is starting.
func workerStop(p status.Problem, seen status.View) *stop {
	switch row := condition.Row(p, seen.Attention); {
	case condition.GPUStarting.Is(p):
		return nil
	case condition.GPUDiskFull.Is(row):
		return &stop{status.StopGPUFailed, "GPU machine's disk full", row}
	case condition.GPUOutOfService.Is(p):
		return &stop{status.StopOutOfService, "GPU out of service", p}
	}
	return &stop{status.StopGPUFailed, "GPU not working", p}
}

// WithStopAdvice replaces the general advice for a workshop without a GPU with the fix for its cause.
//
// Deprecated: AddStop lists the cause itself.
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
