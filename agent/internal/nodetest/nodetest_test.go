package nodetest_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
)

func TestServersShareALeaderUntilItIsKilled(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		first, second := c.StartServer("first"), c.StartServer("second")
		if got := second.Core.Raft.Leader(); got != first.Self.ID {
			t.Fatalf("the leader is %q, want the first server", got)
		}
		c.Kill("first")
		c.Until("the second server has lost its leader", func() bool { return second.Core.Raft.Leader() == "" })
	})
}
