package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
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

// requeueOverdue gives a strike to the jobs whose results are overdue although the queue is not held.
// They will run again at once, so only strikes limit how often they are paid for.
func (c *Controller) requeueOverdue(ctx context.Context, o *observation) (err error) {
	for _, m := range o.members {
		if o.QueueHeld || !o.hasDeadline(m) || o.Now < resultsDeadline(m) {
			continue
		}
		var leases []jobs.Lease
		c.Jobs(func(t *jobs.Table) {
			t.Held(func(j *jobs.Job) bool {
				// A job that has only just rendered is not the one that the machine reported.
				if path.Dir(string(j.Worker)) == m.Name && j.GpuDone != 0 && o.Now-j.GpuDone >= idleLimit {
					leases = append(leases, jobs.Lease{Job: j.ID, Worker: j.Worker, Epoch: j.Epoch})
				}
				return true
			})
		})
		for _, l := range leases {
			err = errors.Join(err, c.Commit(ctx, &jobs.Requeue{Lease: l, Strike: true, Reason: jobs.Because(jobs.WhyServerDiskFull)}))
		}
	}
	return err
}

// hasDeadline reports whether a machine has waiting results for which it is kept only for a while.
func (o *observation) hasDeadline(m world.Machine) bool {
	promised := slices.ContainsFunc(o.Machines, func(own Machine) bool { return IsHost(m.Name, own.Name) && o.promised(own) })
	return m.ResultsWaiting != 0 && !promised && (o.isRented(m) || o.isReplica(m))
}

// ownDiskFull reports whether all of a machine's workers are out of service because its disk is full.
func ownDiskFull(m world.Machine) bool {
	return m.Here && m.DiskFull && !slices.ContainsFunc(m.Workers, func(w status.Worker) bool { return w.State != string(gpu.Cordoned) })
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
		if !o.hasDeadline(m) {
			continue
		}
		at := zone.Stamp(time.UnixMilli(resultsDeadline(m)), "15:04")
		out = append(out, condition.RentalKeptForResults.New(condition.Args{
			Node: m.Name, Value: at, Since: m.ResultsWaiting,
			Detail: fmt.Sprintf("the rented machine %s is being kept, and billed, for finished results that are waiting for disk space. It will be released at %s, or sooner if the budget runs out, and those jobs will then have to render again", m.Name, at),
		}))
	}
	return out
}
