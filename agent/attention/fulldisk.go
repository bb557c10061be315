package attention

import (
	"fmt"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// queueHeld has its own cause, because the notification about the disk was sent long before it was full.
func (f Facts) queueHeld(seen status.View) []status.Problem {
	if f.Log.Full && seen.Head.Leader == "" && seen.Head.Renting {
		what := fmt.Sprintf("the disk on %s is completely full, so any rented machines can't be released and are still being billed", seen.Head.Node)
		return []status.Problem{condition.BilledWhileDiskFull.New(condition.Args{Node: seen.Head.Node, Detail: what})}
	}
	names := reports.FullDisks(f.Heard, f.Now)
	if names == "" {
		return nil
	}
	what := fmt.Sprintf("the queue is on hold because the disk on %s is full. Waiting jobs are kept and will resume automatically when there is room", names)
	if seen.Head.Renting {
		what += ". Until then, idle rented machines are released and none are rented"
	}
	return []status.Problem{condition.QueueHeld.New(condition.Args{Detail: what})}
}
