package rehearsal

import (
	"github.com/ahelme/comfyume/agent/internal/templatecheck"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

// timingOf describes a run that has just passed on a machine. The job and the machine may be gone
// long before the instructor compares it with a run on another type of GPU.
func (d *Desk) timingOf(t operations.Table, run operations.Run, m world.Machine) operations.Timing {
	j, _ := d.Job(run.Job)
	timing := operations.Timing{
		Template: run.Template, Version: run.Version, Began: t.Rehearsal.Began, Type: t.Renting.TypeOf(m.Name),
		Device: cluster.Plain(templatecheck.DeviceModel(run, workerOf(m, run.Worker)), 80),
		Millis: run.Millis, Phases: j.Phases.Fit(run.Millis), Price: j.Price, VolumeSpeed: m.Report.VolumeSpeed,
	}
	for _, check := range m.Report.GPUChecks {
		if check.Worker == string(run.Worker) {
			timing.FastKernels = check.FastKernels
		}
	}
	return timing
}
