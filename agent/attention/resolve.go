package attention

import (
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// AddStop sets a view's Stopped and Standby, and lists the same conditions under Attention or
// Readiness. The view must have all its other problems. arriving is as for Workers.
func AddStop(v *status.View, s Supply, arriving func(node string) bool) {
	v.Machines = machinesOf(*v)
	faults, passing := Workers(*v, arriving)
	v.Attention, v.Readiness = append(v.Attention, faults...), append(v.Readiness, passing...)
	if !slices.ContainsFunc(v.People, func(p status.Person) bool { return !p.Instructor && !p.Disabled }) {
		v.Readiness = append(v.Readiness, condition.EmptyClass.New(condition.Args{}))
	}
	if v.Head.Doing == string(policy.HandsOff) {
		v.Readiness = append(v.Readiness, condition.InstructorOnly.New(condition.Args{}))
	}
	if night := v.Classroom.Dailies; night.Waiting > 0 && night.Until <= v.Now && !courseEnded(v.Head) {
		p := condition.OvernightUnscheduled.New(condition.Args{Value: english.Plural(night.Waiting, "overnight render", "")})
		if s.AfterClass {
			p.Cause += "#class-ended" // A new cause notifies again.
		}
		v.Attention = append(v.Attention, p)
	}
	// The GPUs matter for readiness even while the whole workshop is stopped.
	gpus, standby := gpuStop(*v, s, arriving)
	if v.Head.PaidClass && paidWorkerAvailable(*v) { // Only a workflow of someone's own needs a GPU, and the class continues without it.
		if !s.GPUJobs {
			standby = ""
		} else if gpus != nil {
			v.Attention = append(v.Attention, condition.JobsNeedGPU.New(condition.Args{Value: gpus.short}))
		}
		gpus = nil
	}
	const noGPUs = "no GPUs are accepting jobs"
	switch {
	case courseEnded(v.Head):
		v.Readiness = append(v.Readiness, condition.CourseEnded.New(condition.Args{}))
	case gpus != nil:
		gpus.list(v)
	case standby == status.StandbyStarting && !v.Head.Renting:
		v.Readiness = append(v.Readiness, condition.FirstGPUStarting.New(condition.Args{Detail: noGPUs}))
	case standby != "" && !slices.ContainsFunc(passing, condition.GPUStarting.Is):
		v.Readiness = append(v.Readiness, condition.GPUOnDemand.New(condition.Args{Detail: noGPUs + ", so none could be checked"}))
	}
	v.Head.Stopped, v.Head.Standby = gpus.status(*v), standby
	if s.NoGateway {
		v.Attention = append(v.Attention, noGateway(v.Head, s))
	}
	if s.NoStorage {
		v.Attention = append(v.Attention, noStorage(s))
	}
	if whole := workshopStop(*v, s); whole != nil {
		v.Head.Stopped, v.Head.Standby = whole.status(*v), ""
		v.Machines = explainIdle(v.Machines, whole.short)
	}
}

// paidWorkerAvailable reports whether a reserved worker accepts jobs, or will once it has started.
func paidWorkerAvailable(v status.View) bool {
	available := []status.MachineState{status.MachineIdle, status.MachineRendering, status.MachineStarting, status.MachineSettingUp}
	return slices.ContainsFunc(v.PaidWorkers, func(w status.Worker) bool { return slices.Contains(available, v.ActivityOf(w).State) })
}

// list gives the reason why no GPU accepts jobs one row. Whatever its usual severity, a condition
// that leaves the workshop without a GPU is a failure, unless the next class will rent one.
func (s *stop) list(v *status.View) {
	row := condition.Row(s.problem, v.Attention)
	planned := s.cause == status.StopClassEnded
	if row.Blocks = status.BlocksJobs; !planned || !v.Head.Renting {
		row.Level = status.Fail
	}
	switch i := slices.IndexFunc(v.Attention, func(p status.Problem) bool { return p.Code == row.Code && p.Subject == row.Subject }); {
	case i >= 0:
		v.Attention[i] = row
	case planned, row.NextStep:
		v.Readiness = append(v.Readiness, row)
	default:
		v.Attention = append(v.Attention, row)
	}
	if row.Cause != status.NoGPU && !slices.ContainsFunc(v.Workers, reports.Answers) {
		// Released alert rules and webhooks expect this cause, whatever the reason.
		row.Cause, row.Short = status.NoGPU, condition.NoGPU.Title
		v.Unlisted = append(v.Unlisted, row)
	}
}
