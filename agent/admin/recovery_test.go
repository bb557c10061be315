package admin_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

func hasUsers(n *node.Node, want ...cluster.User) bool {
	var names []cluster.User
	n.Core.Machine.People(func(t *people.Table) {
		for _, person := range t.People() {
			names = append(names, person.Name)
		}
	})
	slices.Sort(names)
	return slices.Equal(names, want)
}

func TestSnapshotIsRestoredOnlyWhenConfirmedOnTheLeader(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		leader, standby := c.StartServer("a"), c.StartServer("b")
		c.Commit(leader, &people.Put{Name: "ann", Hash: "h"})
		snapshot := call(t, leader, "GET /api/raft/snapshot", "", http.StatusOK)
		c.Commit(leader, &people.Put{Name: "bob", Hash: "h"})
		c.Until("the standby is up to date", func() bool { return hasUsers(standby, "ann", "bob") })

		call(t, leader, "POST /api/raft/snapshot", snapshot, http.StatusOK)
		call(t, standby, "POST /api/raft/snapshot?confirm=true", snapshot, http.StatusConflict)
		if !hasUsers(leader, "ann", "bob") || !hasUsers(standby, "ann", "bob") {
			t.Fatal("the data changed before the restore was confirmed on the leader")
		}
		call(t, leader, "POST /api/raft/snapshot?confirm=true", snapshot, http.StatusOK)
		c.Until("both have the snapshot's data", func() bool { return hasUsers(leader, "ann") && hasUsers(standby, "ann") })
	})
}

func TestDamagedSnapshotIsRefusedAndLosesNothing(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := c.StartServer("a")
		snapshot := call(t, n, "GET /api/raft/snapshot", "", http.StatusOK)
		c.Commit(n, &people.Put{Name: "ann", Hash: "h"})
		truncated := snapshot[:len(snapshot)-40]
		var undecodable strings.Builder // with a matching checksum
		if err := consensus.WriteImage(&undecodable, consensus.Image{Index: 1, Size: 1}, strings.NewReader("\xff")); err != nil {
			t.Fatal(err)
		}
		for _, damaged := range []string{"", "not a snapshot", truncated, truncated + string(make([]byte, 40)), undecodable.String()} {
			call(t, n, "POST /api/raft/snapshot?confirm=true", damaged, http.StatusBadRequest)
		}
		c.Commit(n, &people.Put{Name: "bob", Hash: "h"})
		if !hasUsers(n, "ann", "bob") {
			t.Error("a refused snapshot changed the data")
		}
	})
}

func TestStandbyIsPromotedOnlyWithoutALeader(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		leader, standby := c.StartServer("a"), c.StartServer("b")
		c.Commit(leader, &people.Put{Name: "ann", Hash: "h"})
		c.Until("the standby is up to date", func() bool { return hasUsers(standby, "ann") })
		call(t, standby, "POST /api/raft/take?verb=promote&force=true", "", http.StatusConflict)

		c.Kill("a")
		c.Until("the standby has no leader", func() bool { return standby.Core.Raft.Leader() == "" })
		call(t, standby, "POST /api/raft/take?verb=recover", "", http.StatusConflict)
		call(t, standby, "POST /api/raft/take?verb=promote", "", http.StatusOK)
		c.Commit(standby, &people.Put{Name: "bob", Hash: "h"})
		if !hasUsers(standby, "ann", "bob") {
			t.Error("the promoted server has lost an account")
		}
	})
}

func TestRollbackWarnsThatItReinstatesTheOldPassword(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := c.StartServer("a")
		c.Commit(n, &state.SetInstructor{Hash: "old"})
		snapshot := call(t, n, "GET /api/raft/snapshot", "", http.StatusOK)
		if got := call(t, n, "POST /api/raft/snapshot", snapshot, http.StatusOK); strings.Contains(got, "password") {
			t.Errorf("with an unchanged password: %s", got)
		}
		c.Commit(n, &state.SetInstructor{Hash: "new"})
		for _, tt := range []struct{ query, body, want string }{
			{"", snapshot[:len(snapshot)-40], "If the instructor's password has changed"},
			{"", snapshot, "so restoring brings back the old password"},
			{"?confirm=true", snapshot, "so restoring brings back the old password"},
		} {
			if got := call(t, n, "POST /api/raft/snapshot"+tt.query, tt.body, http.StatusOK); !strings.Contains(got, tt.want) {
				t.Errorf("got %s, want %q", got, tt.want)
			}
		}
	})
}
