package agent

import (
	"context"

	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// shelf is what is served of wheels that the page can do without.
type shelf struct {
	name, flag    string
	*wheels.Shelf // nil if it is turned off
}

// shelve has a shelf filled in the background: the gateway does not wait for it.
func (a *process) shelve(from wheels.Source, name, flag string, list []wheels.Wheel) shelf {
	s := &wheels.Shelf{}
	a.stack.Run(name, func(ctx context.Context) error {
		if err := s.Fill(ctx, from, list); err != nil && ctx.Err() == nil {
			a.log.Warn(name+" are unavailable", "err", err)
		}
		<-ctx.Done()
		return nil
	})
	return shelf{name, flag, s}
}
