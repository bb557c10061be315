package attention_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestPaidClassOnlyMissesAGPUWhenAJobNeedsOne(t *testing.T) {
	type supply = attention.Supply
	for name, tc := range map[string]struct {
		worker    string
		paidClass bool
		supply    supply
		want      string // the stop, the standby and the problems
	}{
		"all is well":               {"idle", true, supply{}, ""},
		"renting is on":             {"idle", true, supply{OnDemand: true}, ""},
		"the class has ended":       {"idle", true, supply{OnDemand: true, AfterClass: true}, ""},
		"the GPU budget is spent":   {"idle", true, supply{OnDemand: true, BudgetSpent: true}, ""},
		"the worker is starting":    {"booting", true, supply{}, "gpu-starting"},
		"a GPU job waits":           {"idle", true, supply{GPUJobs: true}, "jobs-need-gpu"},
		"a GPU job will rent one":   {"idle", true, supply{GPUJobs: true, OnDemand: true}, "on-demand gpu-on-demand"},
		"the machine is offline":    {"silent", true, supply{}, "no-gpu no-gpu"},
		"the machine is paused":     {"idle, admin", true, supply{}, "no-gpu no-gpu"},
		"a template requires a GPU": {"idle", false, supply{}, "no-gpu no-gpu"},
	} {
		v := workshopWith(tc.worker)
		v.Workers, v.PaidWorkers, v.Head.PaidClass, v.People = nil, v.Workers, tc.paidClass, []status.Person{{Name: "ann"}}
		attention.AddStop(&v, tc.supply, nil)
		got := string(v.Head.Standby)
		if v.Head.Stopped != nil {
			got += string(v.Head.Stopped.Cause)
		}
		for _, p := range append(v.Attention, v.Readiness...) {
			got += " " + p.Code
		}
		if got = strings.TrimSpace(got); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestStartingPaidWorkersAreListedOnceAndNotAsGPUs(t *testing.T) {
	view := status.View{PaidWorkers: []status.Worker{
		{ID: "kling/0", Node: "kling", State: reports.WorkerSetUp}, {ID: "kling/1", Node: "kling", State: reports.WorkerSetUp},
	}}
	_, passing := attention.Workers(view, nil)
	if len(passing) != 1 || passing[0].Summary != "The machine kling is still starting." {
		t.Errorf("got %+v", passing)
	}
	view.PaidWorkers[0].State = "idle"
	if _, passing = attention.Workers(view, nil); len(passing) != 1 || passing[0].Summary != "Worker kling/1 is still starting." {
		t.Errorf("beside a worker that is ready, got %+v", passing)
	}
}
