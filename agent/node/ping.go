package node

import (
	"context"

	"github.com/ahelme/comfyume/agent/membership"
)

// PingServer asks every other server at once, and returns nil as soon as one of them answers.
func (s *Node) PingServer(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	servers := s.otherCores()
	answers := make(chan error, len(servers))
	for _, id := range servers {
		go func() { answers <- s.Client.Call(ctx, id, membership.VerbHello, struct{}{}, &membership.Greeting{}) }()
	}
	var last error = errNoCore
	reached := false
	for range servers {
		if last = <-answers; last == nil {
			reached = true
			cancel()
		}
	}
	if reached {
		return nil
	}
	return last
}
