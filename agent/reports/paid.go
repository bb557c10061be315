package reports

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// GPUs returns a copy of a machine's workers without those that are reserved for paid services.
func GPUs(reserved []cluster.WorkerID, all []status.Worker) []status.Worker {
	return slices.DeleteFunc(slices.Clone(all), func(w status.Worker) bool { return slices.Contains(reserved, w.ID) })
}
