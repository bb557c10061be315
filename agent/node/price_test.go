package node_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// A waiting job starts as soon as a rented machine joins, which can be before the ledger has that machine.
func TestARentedMachineHasAPriceBeforeItIsMetered(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		server := c.StartServer("a")
		member := cluster.Member{ID: "n-rented", Name: "comfyume-gpu-1", Roles: []cluster.Role{cluster.GPU}, Level: state.Level}
		c.Commit(server, &state.SetLevel{Level: state.Level}, &state.PutNode{Node: state.Node{Member: member}})
		workers := []status.Worker{{ID: "comfyume-gpu-1/0"}, {ID: "comfyume-gpu-1/1"}}
		server.Reports.Put(peer.Who{Node: member.ID, Name: member.Name}, reports.Report{Member: member, Workers: workers}, time.Now())
		euros := func(hourly int64) jobs.Price { return jobs.Price{Hour: hourly * 1e6, Currency: "EUR"} }
		check := func(when string, want jobs.Price) {
			t.Helper()
			if got := server.Price(workers[0].ID); got != want {
				t.Errorf("%s: the price is %+v, want %+v", when, got, want)
			}
		}

		other := operations.Rented{Name: "comfyume-gpu-2", Stage: operations.StageRunning, Price: euros(8)}
		c.Commit(server, &operations.PutRented{Rented: other})
		check("another machine is rented", jobs.Price{})
		row := operations.Rented{Name: member.Name, Stage: operations.StageDeleted, Price: euros(4), After: other.Name}
		c.Commit(server, &operations.PutRented{Rented: row})
		check("a deleted rental had its name", jobs.Price{})
		row.Revision, row.Stage = 1, operations.StageRunning
		c.Commit(server, &operations.PutRented{Rented: row})
		check("it is rented", euros(2))
		now := time.Now().UnixMilli()
		c.Commit(server, &operations.Meter{Rentals: []operations.Rental{{Node: member.ID, Name: member.Name, From: now, Until: now, Price: euros(6)}}})
		check("it is metered at another price", euros(3))
	})
}
