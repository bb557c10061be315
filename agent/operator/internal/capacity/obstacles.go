package capacity

import (
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
)

// settleTime lets every worker and node pack environment of a free machine ask for a job.
const settleTime = 10 * second

// blockedReason replaces the promise that a job will start when a GPU connects.
const blockedReason = "The last GPU couldn't run this job, so it won't start another one until your instructor fixes the cause."

// Explain returns the forecast with what only the leader knows: which obstacles will last until
// someone acts, and which jobs start no machine. The original is not changed.
func (c *Controller) Explain(f *policy.Forecast) *policy.Forecast {
	if f == nil || !slices.ContainsFunc(f.Told, func(t policy.Told) bool { return t.Start == 0 }) {
		return f
	}
	o := &observation{Situation: Situation{Now: world.Now()}, table: c.Operations()}
	o.readMembers(c.World)
	o.readTimetable(c.World)
	explained := *f
	explained.Told = c.diagnose(o, f)
	startsMachines := o.table.Renting.Settings.On || c.WakeLimit > 0
	standingBy := startsMachines && !slices.ContainsFunc(o.members, func(m world.Machine) bool { return len(m.Available()) > 0 })
	if standingBy {
		c.explainNoRental(o, explained.Told)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	settled := c.isSettled(o)
	for i := range explained.Told {
		told := &explained.Told[i]
		switch r, refused := c.memory.refused[told.Job]; {
		case told.Start > 0, told.Obstacle.Lasting:
		case refused && standingBy:
			told.Obstacle, told.Reason = r.Obstacle, blockedReason
		case r.stalled && told.Obstacle.Kind == policy.ModelDownloading && settled:
			told.Obstacle = r.Obstacle
		default:
			told.Obstacle.Lasting = settled && isLack(told.Obstacle)
		}
	}
	return &explained
}

// isLack reports whether a job needs something that the GPUs don't have and aren't downloading.
func isLack(o policy.Obstacle) bool {
	return slices.Contains([]policy.ObstacleKind{policy.NeedsMemory, policy.NeedsNode, policy.NeedsModel, policy.NeedsSafeComfyUI, policy.NoSuitableGPU}, o.Kind)
}

// isSettled reports whether the scheduler knows all that the GPUs can do: none is busy, starting or
// installing. It requires c.mu.
func (c *Controller) isSettled(o *observation) bool {
	for _, m := range o.members {
		if !m.Here || m.Drain != nil {
			continue
		}
		free := c.memory.machines[m.Name].freeSince
		if works(m) && (free == 0 || o.Now-free < settleTime) || slices.ContainsFunc(m.GPUs(), reports.Starts) {
			return false
		}
		for _, task := range m.Report.Tasks {
			if task.Phase != operations.Ready && !task.Failed {
				return false
			}
		}
	}
	return !slices.ContainsFunc(o.table.Renting.Machines, func(row operations.Rented) bool { return row.Stage.Active() && row.Joined == 0 })
}

// diagnose returns a copy of the forecast's jobs, with the state of the models that they are waiting for.
func (c *Controller) diagnose(o *observation, f *policy.Forecast) []policy.Told {
	table, all := c.Catalogue(), slices.Clone(f.Told)
	var ready []catalogue.Holding
	for _, m := range o.members {
		if len(m.Ready()) == 0 {
			continue
		}
		ready = append(ready, table.Holding(m.ID))
	}
	known := map[string]policy.ObstacleKind{}
	for i, models := range f.Awaited {
		for _, name := range models { // The first that isn't downloading decides.
			if known[name] == "" {
				known[name] = diagnoseModel(table, ready, name)
			}
			kind := known[name]
			if all[i].Start > 0 {
				kind = policy.ModelDownloading
			}
			all[i].Obstacle = policy.Obstacle{Kind: kind, Name: name, Lasting: kind != policy.ModelDownloading && kind != policy.NeedsModel}
			if kind != policy.ModelDownloading {
				break
			}
		}
	}
	return all
}

// diagnoseModel says why a model is missing, given the files of the machines that accept jobs.
func diagnoseModel(table *catalogue.Table, ready []catalogue.Holding, inJobs string) policy.ObstacleKind {
	for _, row := range table.Models() {
		if row.Wanted != 0 && row.Matches(inJobs) {
			// A machine that lacks the model can't download it from a volume that nothing has mounted.
			machines := slices.DeleteFunc(slices.Clone(table.Holdings()), func(h catalogue.Holding) bool { return h.Node == catalogue.SharedVolume })
			return diagnoseDownload(row, ready, row.NeedsLink(machines))
		}
	}
	for _, h := range ready {
		for _, file := range h.Copies {
			if !file.Matches(inJobs) {
				continue
			}
			if row := table.Model(file.ID); row.Judge(file) != "" {
				return policy.ModelUnusable
			}
		}
	}
	return policy.NeedsModel
}

// diagnoseDownload returns ModelDownloading while any of the machines may still get the model.
func diagnoseDownload(row catalogue.Model, ready []catalogue.Holding, needsLink bool) policy.ObstacleKind {
	kind := policy.ModelDownloading
	for _, h := range ready {
		file, _ := h.Copy(row.ID)
		switch failure := h.Failure(row.ID); {
		case file.Trouble == catalogue.NoPermission || row.AwaitsConsent(file):
			kind = policy.ModelUnusable
		case needsLink:
			kind = policy.ModelUnlinked
		case failure == catalogue.Gated:
			kind = policy.ModelDenied
		case failure == catalogue.DiskFull, failure == catalogue.Unwritable, failure != "" && !failure.Passes():
			kind = policy.ModelFailed
		default:
			return policy.ModelDownloading
		}
	}
	return kind
}
