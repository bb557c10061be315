package dashboard

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestPaidJobsCostGPUTimeOnlyOnGPUs(t *testing.T) {
	now := time.UnixMilli(100 * time.Hour.Milliseconds())
	ran := func(ago time.Duration, paid, noGPU bool) jobs.Job {
		end := now.Add(-ago).UnixMilli()
		return jobs.Job{ID: jobs.ID{User: "ann"}, Started: end - 60_000, Ended: end, PaidOnly: paid, NoGPU: noGPU, Price: jobs.Price{Hour: 600_000, Currency: "EUR"}}
	}
	var ledger Ledger
	used := ledger.People(func(f func(*jobs.Job) bool) {
		for _, j := range []jobs.Job{ran(time.Hour, true, false), ran(time.Hour, true, true), ran(time.Hour, false, false), ran(25*time.Hour, true, false)} {
			f(&j)
		}
	}, now)
	if got := used["ann"].GPU; got != 180_000 {
		t.Errorf("ann used %d ms, want three minutes", got)
	}
	if got := ledger.paidOnGPUs(); got.Jobs != 1 || got.Used.GPU != 60_000 || got.Used.Cost["EUR"] != 10_000 {
		t.Errorf("got %+v, want one job of one minute and one cent", got)
	}
}

func TestNightBudgetFindsThePriceBesideAReservedWorker(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		server := c.StartServer("a")
		member := cluster.Member{ID: "n-studio", Name: "studio", Roles: []cluster.Role{cluster.GPU}, Level: state.Level}
		c.Commit(server, &state.SetLevel{Level: state.Level}, &state.PutNode{Node: state.Node{Member: member}})
		admin := cluster.ActedBy(t.Context(), "admin")
		if err := cluster.Commit(admin, server.Core.Propose, &state.SetPaidOnly{Node: member.ID, Worker: "studio/0"}); err != nil {
			t.Fatal(err)
		}
		server.Reports.Put(peer.Who{Node: member.ID, Name: member.Name}, reports.Report{
			Member: member, Workers: []status.Worker{{ID: "studio/0"}, {ID: "studio/1"}},
			Bill: &reports.Bill{Price: jobs.Price{Hour: 1_000_000, Currency: "EUR"}},
		}, time.Now())
		night := status.Night{From: time.Now().UnixMilli(), Until: time.Now().Add(time.Hour).UnixMilli(), Budget: 5_000_000, Currency: "EUR"}
		if err := (&Core{Node: server}).planNight(admin, nightRequest{night}); err != nil {
			t.Error(err)
		}
	})
}
