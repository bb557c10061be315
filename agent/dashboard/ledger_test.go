package dashboard

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestRestoredJobsUseNoGPUTime(t *testing.T) {
	each := func(f func(*jobs.Job) bool) {
		f(&jobs.Job{ID: jobs.ID{User: "ann"}, Started: 1000, GpuDone: 9000, Restored: true})
		f(&jobs.Job{ID: jobs.ID{User: "bob"}, Started: 1000, GpuDone: 9000})
	}
	used := new(Ledger).People(each, time.Now())
	if _, counted := used["bob"]; !counted || len(used) != 1 {
		t.Errorf("used: %+v", used)
	}
}

func TestLedgerIsOnlyRebuiltAfterAChange(t *testing.T) {
	ledger, now := new(Ledger), time.Now()
	for i, step := range []struct {
		revision       uint64
		running, reads bool
	}{{1, false, true}, {1, false, true}, {1, false, false}, {2, false, true}, {2, true, true}, {2, true, true}} {
		now = now.Add(ledgerEvery)
		ledger.observe(step.revision, step.running, now)
		read := false
		if ledger.People(func(func(*jobs.Job) bool) { read = true }, now); read != step.reads {
			t.Errorf("step %d: read every job: %t", i, read)
		}
	}
}
