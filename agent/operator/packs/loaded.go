package packs

import (
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
)

// offered reports whether a machine runs the environment and every gateway lists its nodes.
//
// The answer is remembered per revision while the environment runs: its description also changes
// when models are added, and the pack does not stop being ready while gateways reload that.
func (d *Desk) offered(e operations.Environment) bool {
	running := slices.DeleteFunc(d.builders(), func(m world.Machine) bool { return m.Report.Tasks[e.Key()].Phase != operations.Ready })
	if len(running) == 0 {
		d.offeredKeys.Delete(e.Number)
		return false
	}
	if key, _ := d.offeredKeys.Load(e.Number); key == e.Key() {
		return true
	}
	var rows []models.Worker
	d.Models(func(t *models.Table) { rows = t.Workers() })
	for _, row := range rows {
		runs := slices.ContainsFunc(running, func(m world.Machine) bool { return m.ID == row.Node })
		if runs && models.EnvironmentOf(row.ID) == e.Number && (d.Loaded == nil || d.Loaded(row.Caps)) {
			d.offeredKeys.Store(e.Number, e.Key())
			return true
		}
	}
	return false
}
