package dashboard

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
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
