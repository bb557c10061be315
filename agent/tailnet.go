package agent

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// slowJoin is how long joining may take before the agent reports what it is waiting for.
const slowJoin = 10 * time.Second

// joinNetwork opens the network. A server may get one that is not connected yet.
func (a *Agent) joinNetwork(ctx context.Context) (err error) {
	slow := time.AfterFunc(slowJoin, a.site.ReportSlowJoin)
	a.network, err = node.Join(ctx, &a.cfg, a.site.AskToLogIn)
	slow.Stop()
	if err != nil {
		return err
	}
	a.stack.Push("network", func(context.Context) error { return a.network.Close() })
	a.site.Joined()
	if network, ok := a.network.(tailnet.Reconnector); ok {
		a.stack.Run("tailnet", func(ctx context.Context) error {
			if err := network.AwaitConnection(ctx); err != nil {
				return err
			}
			<-ctx.Done()
			return nil
		})
	}
	return nil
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
