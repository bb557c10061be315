package day

import (
	"context"
	"errors"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// keepsPauseLevel is the level from which a machine that leaves can keep its pause.
const keepsPauseLevel = 17

// removeStopped removes the GPU machines that were stopped cleanly a minute ago, which is longer than a
// restart takes. Those that may cost money stay, as does one for paid services, which couldn't join again.
func (d *Money) removeStopped(ctx context.Context, t operations.Table, b bills) (err error) {
	for _, m := range b.machines {
		managed := m.Replica || m.PaidServices || isRented(t.Renting, m.Name)
		if m.Stopped && world.Now()-m.Seen > minute && !managed && !d.mayBeBilled(t.Ledger, m, b) && d.Level() >= keepsPauseLevel {
			err = errors.Join(err, d.Commit(ctx, &state.LeaveNode{ID: m.ID, KeepDrain: true}))
		}
	}
	return err
}

// mayBeBilled reports whether a machine has a price. Stopping its agent ends no bill, so only Verda's
// own list can show that one has ended.
func (d *Money) mayBeBilled(l operations.Ledger, m world.Machine, b bills) bool {
	last := l.Last(m.ID)
	if last.Source == operations.ByProvider && d.Capacity != nil && world.Now()-d.Capacity.ListedAt() < chargeFresh/2 {
		return b.byMachine[m.ID].Price.Hour > 0
	}
	return last.Price.Hour > 0 || b.byMachine[m.ID].Price.Hour > 0 || last.Node == "" && m.Bill != nil
}
