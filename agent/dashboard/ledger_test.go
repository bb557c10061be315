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
