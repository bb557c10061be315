package capacity

import "github.com/ahelme/comfyume/agent/operator/world"

// OnDemand reports whether queued jobs rent or wake machines, and whether the end of class
// currently keeps a new job from doing so.
func (c *Controller) OnDemand() (starts, afterClass bool) {
	o := &observation{Situation: Situation{Now: world.Now()}, table: c.Operations()}
	o.readTimetable(c.World)
	return o.table.Renting.Settings.On || c.WakeLimit > 0, o.EndedAt != 0 && o.Now <= o.ClosedUntil
}
