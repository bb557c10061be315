package agent

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// slowJoin is how long joining may take before the agent reports what it is waiting for.
const slowJoin = 10 * time.Second

// networkStage adds the tailnet, and this machine's identity on it.
type networkStage struct {
	*siteStage
	network tailnet.Network
	self    cluster.Member
	names   sitename.Names // localNames and the tailnet's
}

// joinNetwork comes before everything that uses the network, which is therefore closed after it.
// A server may get a network that is not connected yet.
func joinNetwork(ctx context.Context, a *siteStage) (*networkStage, error) {
	slow := time.AfterFunc(slowJoin, a.site.ReportSlowJoin)
	network, err := node.Join(ctx, &a.cfg, a.site.AskToLogIn)
	slow.Stop()
	if err != nil {
		return nil, err
	}
	a.stack.Push("network", func(context.Context) error { return network.Close() })
	a.site.Joined()
	if network, ok := network.(tailnet.Reconnector); ok {
		a.stack.Run("tailnet", func(ctx context.Context) error {
			if err := network.AwaitConnection(ctx); err != nil {
				return err
			}
			<-ctx.Done()
			return nil
		})
	}
	me, names := network.Self(), a.localNames
	names.Tailnet = me.Host
	self := cluster.Member{ID: me.ID, Name: me.Name, Roles: a.cfg.Roles, Version: a.cfg.Version, Level: state.Level}
	return &networkStage{siteStage: a, network: network, self: self, names: names}, nil
}

// checkTailnet is not required for readiness: without the tailnet, a single server still serves
// its pages, saves work and accepts jobs.
func checkTailnet(network tailnet.Reconnector) life.Check {
	return life.Check{
		Name: life.TailnetCheck, Looks: true, Every: time.Second, Fresh: 10 * time.Second,
		Do: func(context.Context) (string, error) {
			if err := network.ConnectionProblem(); err != nil {
				return "", err
			}
			return "signed in", nil
		},
	}
}
