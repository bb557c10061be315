package rehearsal

import (
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
)

const (
	// reportTimeout bounds the wait for machines' reports, which they send once a second.
	reportTimeout = 5 * time.Second
	reportPoll    = 100 * time.Millisecond
)

// awaitMachines returns the machines to rehearse on. The leader's view lags behind them: after its
// own restart it has heard from none, and a GPU that was just started still appears stopped. So it
// waits briefly while a machine has never reported or no GPU is available.
func (d *Desk) awaitMachines(ctx context.Context) []world.Machine {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for {
		all := d.Machines()
		unheard := slices.ContainsFunc(all, func(m world.Machine) bool { return m.Seen == 0 })
		available := slices.ContainsFunc(all, func(m world.Machine) bool { return len(m.Available()) > 0 })
		if len(all) == 0 || available && !unheard {
			return all
		}
		select {
		case <-time.After(reportPoll):
		case <-ctx.Done():
			return all
		}
	}
}
