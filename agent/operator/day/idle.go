package day

import (
	"cmp"
	"fmt"
	"path"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	idleWarning = 30 * minute // the default of --idle-after
	recentJobs  = 100         // of each user, searched for a machine's last job
)

// idleMachines reports idle machines whose price only the leader knows. A machine with --gpu-price
// reports this itself, and the capacity controller stops the machines that it started.
func (d *Money) idleMachines(t operations.Table, b bills) (out []status.Problem) {
	for _, m := range b.machines {
		price := t.Ledger.Last(m.ID).Price
		if b.listsReplica(m) {
			price = cmp.Or(price, b.replicaPrice)
		}
		managed := isRented(t.Renting, m.Name) || m.Replica && t.Renting.Scaled != ""
		if !m.Here || m.Core() || m.Bill != nil || m.Drain != nil || price.Hour == 0 || managed {
			continue
		}
		if idle := world.Now() - max(d.lastBusy(m), t.Ledger.Last(m.ID).From); idle >= idleWarning {
			out = append(out, condition.BilledWhileIdle.New(condition.Args{
				Node:   m.Name,
				Detail: fmt.Sprintf("machine %s has been idle for %d minutes and costs %s per hour", m.Name, idle/minute, status.MoneyAt(price.Hour, price.Currency, t.Ledger.Display)),
			}))
		}
	}
	return out
}

// lastBusy returns when a machine last held a job, or when it joined.
func (d *Money) lastBusy(m world.Machine) int64 {
	at := m.Joined
	ranHere := func(j *jobs.Job) bool { return path.Dir(string(j.Worker)) == m.Name }
	d.Jobs(func(t *jobs.Table) {
		for _, j := range t.Recent(recentJobs, ranHere) {
			at = max(at, j.Ended)
		}
		t.Held(func(j *jobs.Job) bool {
			if ranHere(j) {
				at = world.Now()
			}
			return true
		})
	})
	return at
}
