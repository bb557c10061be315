// Package renders lets the instructor see and stop what the gateways are rendering on their CPUs.
package renders

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
)

// Each gateway has its own render queue, in memory.
const (
	verbList peer.Verb = "renders"
	verbStop peer.Verb = "renders/stop"
)

type stopRequest struct {
	ID string `json:"id" cbor:"1,keyasint"`
}

type renderList struct {
	Renders []status.Render `json:"renders"`
}

// Serve lets other servers list and stop this gateway's renders.
func Serve(s *peer.Server, local func() *gateway.Gateway) {
	peer.Handle(s, verbList, peer.CoreOnly, func(context.Context, peer.Who, struct{}) (all []status.Render, _ error) {
		if g := local(); g != nil {
			all = g.Renders()
		}
		return all, nil
	})
	peer.Handle(s, verbStop, peer.CoreOnly, func(_ context.Context, _ peer.Who, in stopRequest) (owner cluster.User, _ error) {
		if g := local(); g != nil {
			owner = g.StopRender(in.ID)
		}
		return owner, nil
	})
}

// Operations returns those of the dashboard's list of renders.
func Operations(n *node.Node) api.Table {
	list := func(ctx context.Context) (renderList, error) {
		return renderList{append([]status.Render{}, slices.Concat(askGateways[[]status.Render](ctx, n, verbList, struct{}{})...)...)}, nil
	}
	stopOne := func(ctx context.Context, in stopRequest) error { return stop(ctx, n, in) }
	return api.Table{
		api.Op("renders.list", "GET /api/renders", api.Staff, api.Get(list), "List the cuts and proxies that are being rendered."),
		api.Op("renders.stop", "POST /api/renders/stop", api.Staff, api.Do(stopOne), "Stop a render.", state.StoppedRender("")).Needs("id"),
	}
}

func stop(ctx context.Context, n *node.Node, in stopRequest) error {
	for _, owner := range askGateways[cluster.User](ctx, n, verbStop, in) {
		if owner != "" {
			return cluster.Commit(ctx, n.Core.Propose.As(cluster.Actor(ctx)), state.StoppedRender(owner))
		}
	}
	return cluster.Errorf(cluster.NotFound, "This render has already ended, or its server isn't responding.")
}

const timeout = 2 * time.Second

// askGateways returns each gateway's reply, or the zero value for one that gave none. A GPU-only node asks nobody.
func askGateways[Out any](ctx context.Context, n *node.Node, verb peer.Verb, in any) []Out {
	if n.Core == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	gateways := append(n.Gateways(), n.Self.ID)
	replies := make([]Out, len(gateways))
	var calls sync.WaitGroup
	for i, id := range gateways {
		calls.Go(func() { _ = n.Client.Call(ctx, id, verb, in, &replies[i]) }) // An older gateway doesn't know the verb.
	}
	calls.Wait()
	return replies
}
