package packs

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// setStrict turns an environment's strict mode on or off. It leaves the revision alone, so that a
// failed start cannot be blamed on packs that have already worked.
func (d *Desk) setStrict(ctx context.Context, name string, on bool) (string, error) {
	if d.Level() < state.PackBuildsLevel {
		return "", cluster.Errorf(cluster.Conflict, "Strict mode is available once every server has been upgraded. %s", cure.UpgradeOlder.Say())
	}
	deed, words := operations.DidDisableStrict, "Strict mode is off for the "+name+" environment."
	if on {
		deed, words = operations.DidEnableStrict, "Strict mode applies to the "+name+" environment as soon as it shows as ready again."
	}
	return words, d.editSoftware(ctx, deed, name, func(s *operations.Software) error {
		e := s.Environment(name)
		if e == nil {
			return cluster.Errorf(cluster.NotFound, "There is no environment %.60q: %s", name, cure.SeePacks.Say())
		}
		e.Strict = on
		return nil
	})
}
