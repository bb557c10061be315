package packs

import (
	"context"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// setStrict turns an environment's strict mode on or off. It leaves the revision alone, so that a
// failed start cannot be blamed on packs that have already worked.
func (d *Desk) setStrict(ctx context.Context, in orders.Strict) (string, error) {
	if d.Level() < state.PackBuildsLevel {
		return "", cluster.Errorf(cluster.Conflict, "Strict mode is available once every server has been upgraded. %s", cure.UpgradeOlder.Say())
	}
	deed, words := operations.DidDisableStrict, "Strict mode is off for the "+in.Name+" environment."
	if in.On != 0 {
		deed, words = operations.DidEnableStrict, "Strict mode applies to the "+in.Name+" environment as soon as it shows as ready again."
	}
	return words, d.editEnvironment(ctx, deed, in.Name, func(_ *operations.Software, e *operations.Environment) { e.Strict = in.On != 0 })
}
