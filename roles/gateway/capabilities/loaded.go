package capabilities

import (
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Loaded lists the worker descriptions that /object_info currently includes. It is never nil.
func (k *Known) Loaded() []cluster.Ref {
	k.mu.RLock()
	defer k.mu.RUnlock()
	refs := slices.AppendSeq([]cluster.Ref{}, maps.Keys(k.each))
	slices.Sort(refs)
	return refs
}

// Loading reports whether workers are registered but the first attempt to read their descriptions
// has not finished. A failed attempt counts as finished.
func (k *Known) Loading() bool { return !k.attempted.Load() && len(k.machines()) > 0 }
