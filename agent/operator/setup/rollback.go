package setup

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// testedAlias stands for install.Tested in an order.
const testedAlias = "tested"

func isUntested(version string) bool { return operations.CompareVersions(version, install.Tested) > 0 }

// rollbackTarget returns the previous version, or else the tested one if that is older, or else "".
func rollbackTarget(t operations.Table) string {
	switch previous := t.Software.Previous; {
	case previous != "" && previous != t.Version():
		return previous
	case isUntested(t.Version()):
		return install.Tested
	}
	return ""
}

// rollBack cancels a trial, or switches to the rollback target.
func (d *Desk) rollBack(ctx context.Context, _ orders.Base) (string, error) {
	t := d.Operations()
	if trial := t.Software.Trial; trial != "" {
		return "The trial of ComfyUI " + trial + " was cancelled. Nothing was changed.", d.endTrial(ctx, trial)
	}
	target := rollbackTarget(t)
	if target == "" {
		return "", cluster.Errorf(cluster.Conflict, "ComfyUI has not been updated, so there is nothing to roll back to.")
	}
	return d.describeSwitch(target), d.EditSoftware(ctx, operations.DidSwitch, target, func(s *operations.Software) error {
		d.setVersion(s, target)
		if isUntested(target) { // Otherwise, rolling back would alternate between two untested versions.
			s.Previous = ""
		}
		return nil
	})
}

// offerTested suggests the tested version if the last rehearsal failed on a newer one. A template
// doesn't count if it has passed on this version elsewhere, or has failed on the tested one too.
func offerTested(t operations.Table) *status.Problem {
	r, version := t.Rehearsal, t.Version()
	if !isUntested(version) || r.Running() {
		return nil
	}
	for _, failure := range r.Proofs {
		if failure.Began != r.Began || failure.Result != operations.Failed || failure.Setup.Release != version {
			continue
		}
		hasOtherCause := slices.ContainsFunc(r.Proofs, func(p operations.Proof) bool {
			passedHere := p.Result == operations.Passed && p.Setup.Release == version
			failedOnTested := p.Result == operations.Failed && p.Setup.Release == install.Tested
			return p.Template == failure.Template && p.Setup.Version == failure.Setup.Version && (passedHere || failedOnTested)
		})
		if !hasOtherCause {
			return new(condition.ComfyUIUntested.New(condition.Args{Name: install.Tested, Value: version}))
		}
	}
	return nil
}
