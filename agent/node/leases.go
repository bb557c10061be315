package node

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// catchUpInterval limits how often GPU machines, which are untrusted, can make a server write to
// the log by naming an unknown lease.
const catchUpInterval = 10 * time.Second

// catchUpWithLease brings the tables up to date if they don't contain a lease yet. A server that has
// just started is still applying its log, and would otherwise tell a GPU to discard its render.
func (c *Core) catchUpWithLease(ctx context.Context, l jobs.Lease) error {
	known := l == jobs.Lease{}
	c.Machine.Jobs(func(t *jobs.Table) {
		row, found := t.Job(l.Job)
		known = known || found && row.Epoch >= l.Epoch
	})
	if known {
		return nil
	}
	c.catchUp.Lock()
	defer c.catchUp.Unlock()
	if time.Since(c.catchUp.last) < catchUpInterval {
		return nil
	}
	if c.CaughtUp(ctx) != nil {
		return cluster.Errorf(cluster.Unavailable, "this server is catching up with the replicated log; try again")
	}
	c.catchUp.last = time.Now()
	return nil
}
