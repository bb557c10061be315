package capacity

import (
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// isLeftOver reports whether a job was queued during the last class or the night after it.
func (s Situation) isLeftOver(j *jobs.Job) bool { return s.EndedAt != 0 && j.Created <= s.ClosedUntil }

// leftOver returns those of some jobs that are left over.
func (o *observation) leftOver(w *world.World, ids []jobs.ID) map[jobs.ID]bool {
	if o.EndedAt == 0 {
		return nil
	}
	found := map[jobs.ID]bool{}
	w.Jobs(func(t *jobs.Table) {
		for _, id := range ids {
			if j, ok := t.Job(id); ok && o.isLeftOver(&j) {
				found[id] = true
			}
		}
	})
	return found
}

// Explain returns the forecast with the reason why leftover jobs are waiting, if the workshop would
// start a machine for any other job. The original is not changed.
func (c *Controller) Explain(f *policy.Forecast) *policy.Forecast {
	if f == nil || len(f.Told) == 0 || c.Runnable == nil {
		return f
	}
	o := &observation{Situation: Situation{Now: world.Now()}, table: c.Operations()}
	o.readTimetable()
	startsMachines := o.table.Renting.Settings.On || c.WakeLimit > 0
	if o.EndedAt == 0 || !startsMachines || slices.ContainsFunc(c.Machines(), func(m world.Machine) bool { return len(m.Available()) > 0 }) {
		return f
	}
	leftOver, explained := o.leftOver(c.World, c.Runnable()), *f
	explained.Told = slices.Clone(f.Told)
	for i := range explained.Told {
		if told := &explained.Told[i]; leftOver[told.Job] {
			told.Reason = status.LeftOverReason
		}
	}
	return &explained
}
