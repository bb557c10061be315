package world

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// AddPins completes a machine's orders with the default version and the pins that it may need.
func (w *World) AddPins(o operations.Orders) operations.Orders {
	t := w.Operations()
	// A new workshop takes a moment to agree on its data format. Only an older server rules out pinning.
	o.MayChoose = cluster.CodeOf(w.Permits(operations.KindPinRelease)) != cluster.Conflict
	if o.Default = t.Releases.Default; t.Version() == "" {
		o.Default = w.InheritedVersion()
	}
	for _, pin := range t.Releases.Pins {
		if pin.Version == t.Version() || pin.Version == o.Trial {
			o.Pins = append(o.Pins, pin)
		}
	}
	return o
}

// InheritedVersion is the version of a workshop that ran ComfyUI before versions were pinned, and ""
// for any other. It is at least the legacy default, which that workshop's setup scripts installed.
func (w *World) InheritedVersion() (version string) {
	var workers []models.Worker
	w.Models(func(t *models.Table) { workers = t.Workers() })
	for _, node := range w.Nodes() { // a machine's row outlives the descriptions of its workers
		described := slices.ContainsFunc(workers, func(worker models.Worker) bool { return worker.Node == node.ID })
		if node.Left > 0 && !described && node.HasRole(cluster.GPU) && node.Level < state.Since(operations.KindPinRelease) {
			version = install.LegacyDefault
		}
	}
	for _, worker := range workers {
		ran, err := operations.ParseVersion(worker.Version)
		if node, _ := w.Node(worker.Node); err == nil && node.Level < state.Since(operations.KindPinRelease) {
			version = slices.MaxFunc([]string{version, ran, install.LegacyDefault}, operations.CompareVersions)
		}
	}
	return version
}
