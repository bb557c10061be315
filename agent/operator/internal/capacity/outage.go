package capacity

import (
	"cmp"
	"errors"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
)

// outageAfter is how long Verda must be unreachable before that counts as an outage of this server's
// network and not as a lost request.
const outageAfter = minute

// connectivity tracks outages of the leader's own network. Machines are not judged by their silence
// while the leader may be the one that is cut off.
type connectivity struct {
	unreachableSince int64 // since when Verda has not replied; 0 = it does
	outageEnded      int64 // the last moment of the latest outage
	offTailnetAt     int64 // the last moment at which this server was not on the tailnet
}

func (c *Controller) followConnectivity(now int64) {
	n := &c.connectivity
	failure, _ := errors.AsType[*verda.Error](c.attempts[readInstances].err)
	if failure == nil || failure.Status != 0 || errors.Is(failure, verda.ErrRateLimited) {
		n.unreachableSince = 0
	} else {
		n.unreachableSince = cmp.Or(n.unreachableSince, now)
	}
	if n.unreachableSince != 0 && now-n.unreachableSince >= outageAfter {
		n.outageEnded, c.replicasWorked = now, now
	}
	switch {
	case c.Host != nil && c.Host.TailnetProblem() != nil:
		n.offTailnetAt = now
	case n.offTailnetAt > c.replicasWorked, n.offTailnetAt >= c.replicasFailed && c.replicasFailed != 0:
		c.replicasWorked, c.replicasFailed = now, 0 // no replica could have joined
	}
}

// cutOff reports whether this server's network is down, may be, or has only just come back.
func (n connectivity) cutOff(now int64) bool {
	return n.unreachableSince != 0 || now-n.outageEnded < reportTime
}

// canRent is false while a new machine could not join, and while the admin's own GPUs may be about to
// report again after an outage.
func (c *Controller) canRent(o *observation) bool {
	n := c.connectivity
	reconnecting := n.unreachableSince == 0 && o.Now-n.outageEnded < reportTime &&
		slices.ContainsFunc(o.members, func(m world.Machine) bool { return !m.Here && !o.isRented(m) })
	return n.offTailnetAt != o.Now && !reconnecting
}
