package connections

import (
	"context"
	"maps"

	"github.com/ahelme/comfyume/cluster/state"
)

// Store saves values without testing them, unless they are stored already. A name that has no
// registered kind never appears on the page, and all its values are encrypted.
func (s *Service) Store(ctx context.Context, name string, v Values) error {
	n := s.node
	if n == nil {
		return errGPUOnly
	}
	if stored, ok := s.Values(name); ok && maps.Equal(stored, v) {
		return nil
	}
	if err := n.Core.Machine.Agreed(ctx, state.KindPutConnection); err != nil {
		return err
	}
	kind := &Kind{Name: name}
	for _, k := range s.registered() {
		if k.Name == name {
			kind = k
		}
	}
	return s.put(ctx, n, kind, v, state.ConnectionTest{})
}
