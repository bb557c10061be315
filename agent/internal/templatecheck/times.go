package templatecheck

import (
	"slices"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// TimedRuns returns, by template, those of the last rehearsal's runs that passed on an instance type
// with the current template, ComfyUI version and node packs.
func TimedRuns(v *status.View, ops operations.Table, last status.Rehearsal, instanceType string) map[string]status.Run {
	now, kind := setup{now: v.Now, release: ops.Version(), packs: packsChecksum(ops.Software)}, gpu{types: []string{instanceType}}
	proofs, timed := Proofs(ops), map[string]status.Run{}
	for _, t := range visible(v) {
		for _, run := range last.Lines {
			counts := func(p operations.Proof) bool {
				sameRun := p.Template == t.Name && p.Began == last.Began && p.Result == operations.Passed && agree(p.Setup.Device, gpuModel(run.Device))
				return sameRun && now.change(t, kind, p) == nil
			}
			if instanceType != "" && run.Template == t.Name && run.Result == operations.Passed && run.Millis > 0 && slices.ContainsFunc(proofs, counts) {
				timed[t.Name] = run
			}
		}
	}
	return timed
}
