package day

import (
	"context"
	"errors"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// keepsPauseLevel is the level from which a machine that leaves can keep its pause.
const keepsPauseLevel = 17

// removeStopped removes the GPU machines that were stopped cleanly a minute ago, which is longer than a
// restart takes. Those that may cost money stay. So does one for paid services, which couldn't join again,
// and one with the only copy of a model.
func (d *Money) removeStopped(ctx context.Context, t operations.Table, b bills) (err error) {
	for _, m := range b.machines {
		managed := m.Replica || m.PaidServices || isRented(t.Renting, m.Name)
		if m.Stopped && world.Now()-m.Seen > minute && !managed && !d.mayBeBilled(t.Ledger, m, b) && !d.isOnlySource(m) && d.Level() >= keepsPauseLevel {
			err = errors.Join(err, d.Commit(ctx, &state.LeaveNode{ID: m.ID, KeepDrain: true}))
		}
	}
	return err
}

// isOnlySource reports whether a model would need a download link if a machine left.
func (d *Money) isOnlySource(m world.Machine) bool {
	models := d.Catalogue()
	others := slices.DeleteFunc(slices.Clone(models.Holdings()), func(h catalogue.Holding) bool { return h.Node == m.ID })
	return slices.ContainsFunc(models.Models(), func(model catalogue.Model) bool {
		return model.NeedsLink(others) && !model.NeedsLink(models.Holdings())
	})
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
