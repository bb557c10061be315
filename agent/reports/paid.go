package reports

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/status"
)

// GPUs returns a copy of a machine's workers without those that are reserved for paid services.
func GPUs(reserved []cluster.WorkerID, all []status.Worker) []status.Worker {
	return slices.DeleteFunc(slices.Clone(all), func(w status.Worker) bool { return slices.Contains(reserved, w.ID) })
}

// NoGPU reports whether all of a machine's workers are reserved for paid services. Until the machine
// has reported its workers, those in the catalogue count too.
func NoGPU(node cluster.NodeID, reserved []cluster.WorkerID, reported []status.Worker, catalogue func(func(*models.Table))) bool {
	if len(reserved) == 0 || len(GPUs(reserved, reported)) > 0 {
		return false
	}
	// A machine that is starting reports one placeholder.
	if slices.ContainsFunc(reported, func(w status.Worker) bool { return w.State != WorkerSetUp && w.State != WorkerNone }) {
		return true
	}
	var stored []models.Worker
	catalogue(func(t *models.Table) { stored = t.Workers() })
	return !slices.ContainsFunc(stored, func(w models.Worker) bool {
		return w.Node == node && models.EnvironmentOf(w.ID) < 0 && !slices.Contains(reserved, w.ID)
	})
}
