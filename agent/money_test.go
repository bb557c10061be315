package agent

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// A machine's price is shared by its workers, and a job keeps the one at which it began.
func TestCostOfJobsAtTheirMachinesPrice(t *testing.T) {
	s := &node.Node{Reports: reports.New(), Core: &node.Core{Machine: state.New(slog.Default())}}
	for _, h := range []reports.Heard{
		{Report: reports.Report{Member: cluster.Member{ID: "a"}, Workers: []status.Worker{{ID: "a/0"}, {ID: "a/1"}}, Bill: &reports.Bill{Price: jobs.Price{Hour: 2_000_000, Currency: "EUR"}}}},
		{Report: reports.Report{Member: cluster.Member{ID: "b"}, Workers: []status.Worker{{ID: "b/0"}}, Bill: &reports.Bill{Price: jobs.Price{Hour: 3_600_000, Currency: "USD"}}}},
		{Report: reports.Report{Member: cluster.Member{ID: "c"}, Workers: []status.Worker{{ID: "c/0"}}}},
	} {
		s.Reports.All[h.Member.ID] = h
	}
	rows := []jobs.Job{
		{ID: jobs.ID{User: "ann", Prompt: "1"}, Worker: "a/0", Started: 1000, GpuDone: 1000 + 3_600_000, Ended: 9_000_000},
		{ID: jobs.ID{User: "ann", Prompt: "2"}, Worker: "b/0", Started: 1000, Ended: 2000},
		{ID: jobs.ID{User: "ben", Prompt: "3"}, Worker: "c/0", Started: 1000, GpuDone: 3000},
		{ID: jobs.ID{User: "ben", Prompt: "4"}, Worker: "b/0"}, // waits
	}
	for i := range rows {
		rows[i].Price = s.Price(rows[i].Worker)
	}
	clear(s.Reports.All) // all machines go
	var l dashboard.Ledger
	got := l.People(func(f func(*jobs.Job) bool) {
		for i := range rows {
			f(&rows[i])
		}
	}, time.UnixMilli(10_000_000))
	ann, ben := got["ann"], got["ben"]
	if ann.GPU != 3_601_000 || ann.Cost["EUR"] != 1_000_000 || ann.Cost["USD"] != 1000 || ben.GPU != 2000 || len(ben.Cost) != 0 {
		t.Errorf("ann %+v, ben %+v", ann, ben)
	}
	if r := dashboard.Row(&rows[0]); r.Cost != 1_000_000 || r.Currency != "EUR" {
		t.Errorf("the job's row says %d %s", r.Cost, r.Currency)
	}
}
