package capacity

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
)

// resultsDeadline is when a machine is no longer kept for results that are waiting for disk space.
func resultsDeadline(m world.Machine) int64 {
	return m.ResultsWaiting + gpu.ResultWaitLimit.Milliseconds()
}

// resultsOverdue reports whether a machine's undelivered results are no longer worth paying for.
func (o *observation) resultsOverdue(member string) bool {
	return slices.ContainsFunc(o.members, func(m world.Machine) bool {
		return m.Name == member && m.ResultsWaiting != 0 && (o.BudgetSpent || o.Now >= resultsDeadline(m))
	})
}

// followHold counts idle time from the start of a hold, since space is often freed within a minute.
func (c *Controller) followHold(o *observation) {
	if !o.QueueHeld {
		c.memory.heldSince = 0
		return
	}
	c.memory.heldSince = cmp.Or(c.memory.heldSince, o.Now)
	for i := range o.Machines {
		o.Machines[i].IdleSince = max(o.Machines[i].IdleSince, c.memory.heldSince)
	}
}

// deadlineProblems tells the instructor when undelivered results will be discarded with their machine.
func (o *observation) deadlineProblems(zone cluster.TimeZone) (out []status.Problem) {
	for _, m := range o.members {
		promised := slices.ContainsFunc(o.Machines, func(own Machine) bool { return IsHost(m.Name, own.Name) && o.promised(own) })
		if m.ResultsWaiting == 0 || promised || !o.isRented(m) && !o.isReplica(m) {
			continue
		}
		at := zone.Stamp(time.UnixMilli(resultsDeadline(m)), "15:04")
		out = append(out, status.Problem{
			Level: status.Fail, Cause: "results on " + m.Name, Since: m.ResultsWaiting, Short: "Free up space by " + at, Cure: cure.LargerDisk.Say(),
			What: fmt.Sprintf("the rented machine %s is being kept, and billed, for finished results that are waiting for disk space. It will be released at %s, or sooner if the budget runs out, and those jobs will then have to render again", m.Name, at),
		})
	}
	return out
}
