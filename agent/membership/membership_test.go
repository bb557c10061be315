package membership_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

func hasUser(n *node.Node, user cluster.User) (found bool) {
	n.Core.Machine.People(func(t *people.Table) { _, found = t.Person(user) })
	return found
}

func TestDivergedServerDownloadsTheLeadersData(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		leader, standby := c.StartServer("a"), c.StartServer("b")
		c.Commit(leader, &people.Put{Name: "ann", Hash: "h"})
		c.Until("the standby is up to date", func() bool { return hasUser(standby, "ann") })
		unlogged, err := state.Encode(&people.Put{Name: "stray", Hash: "h"}, "", "")
		if err != nil {
			t.Fatal(err)
		}
		index, now := standby.Core.Machine.Applied()
		standby.Core.Machine.Apply(index, now, [][]byte{unlogged})
		if !hasUser(standby, "stray") {
			t.Fatal("the standby has not diverged")
		}
		for leader.Core.Raft.Status().Last <= state.CheckpointEvery {
			c.Commit(leader, &people.Put{Name: "ann", Hash: "h"})
		}
		c.Until("the standby has dropped its own data", func() bool { return !hasUser(standby, "stray") })
		c.Commit(leader, &people.Put{Name: "bob", Hash: "h"})
		c.Until("it replicates again", func() bool { return hasUser(standby, "ann") && hasUser(standby, "bob") })
		if err := standby.Core.Machine.Halted(); err != nil {
			t.Errorf("the standby is still halted: %v", err)
		}
	})
}

func TestGatewayWaitsForAServerWithTheQueueRole(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		gateway := c.Start("a", "gateway")
		c.Until("it says what is missing", func() bool { return strings.Contains(gateway.Core.Forming.WaitsFor(), "queue role") })
		if id := gateway.Lineage().Cluster; id != "" {
			t.Fatalf("it created the workshop %s", id)
		}
		server := c.StartServer("b")
		c.Until("it follows the server", func() bool { return gateway.Core.Raft.Leader() == server.Self.ID })
	})
}

func TestServerCannotJoinOnBehalfOfAnother(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		leader, standby := c.StartServer("a"), c.StartServer("b")
		other := standby.Core.Membership.Node()
		other.ID = "id-c"
		if err := standby.Client.Call(t.Context(), leader.Self.ID, "join", other, nil); cluster.CodeOf(err) != cluster.Forbidden {
			t.Errorf("got %v, want a refusal", err)
		}
		if _, added := leader.Core.Machine.Node(other.ID); added {
			t.Error("the other machine was added")
		}
	})
}
