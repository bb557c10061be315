package templatecheck

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestReleasesThatResendPaidCallsGetAWarning(t *testing.T) {
	runs := func(version string) []status.Worker { return []status.Worker{{ComfyUI: version}} }
	paid := []status.Template{{PaidOnly: true}}
	for name, tc := range map[string]struct {
		view status.View
		want bool
	}{
		"an old reserved worker":      {status.View{PaidWorkers: runs("0.33.0")}, true},
		"a new one":                   {status.View{PaidWorkers: runs("0.37.0"), Workers: runs("0.33.0"), Templates: paid}, false},
		"one that has not started":    {status.View{PaidWorkers: runs("")}, false},
		"an old GPU until it starts":  {status.View{PaidWorkers: runs(""), Workers: runs("0.33.0"), Templates: paid}, true},
		"an old GPU for paid jobs":    {status.View{Workers: runs("0.33.0"), Templates: paid}, true},
		"an old GPU for its own jobs": {status.View{Workers: runs("0.33.0"), Templates: []status.Template{{}}}, false},
	} {
		AddPaidCalls(&tc.view)
		if got := slices.ContainsFunc(tc.view.Readiness, condition.PaidCallsResent.Is); got != tc.want {
			t.Errorf("%s: the warning is shown: %v", name, got)
		}
	}
}

func TestMachinesThatGetNoPaidJobsAreListedOnce(t *testing.T) {
	barred := []status.Worker{{Node: "a", ComfyUI: "0.50.0"}, {Node: "a", ComfyUI: "0.50.0"}}
	safe := []status.Worker{{Node: "b", ComfyUI: "0.50.0", CancelsTasks: true}, {Node: "c", ComfyUI: "0.33.0"}, {Node: "d"}}
	paid := []status.Template{{Paid: true}}
	for name, tc := range map[string]struct {
		view status.View
		want int
	}{
		"reserved workers":      {status.View{PaidWorkers: barred}, 1},
		"GPUs for paid jobs":    {status.View{Workers: barred, Templates: paid}, 1},
		"GPUs for local jobs":   {status.View{Workers: barred, Templates: []status.Template{{}}}, 0},
		"safe or not yet known": {status.View{Workers: safe, Templates: paid}, 0},
	} {
		if AddBarredMachines(&tc.view); len(tc.view.Attention) != tc.want {
			t.Errorf("%s: got %+v, want %d", name, tc.view.Attention, tc.want)
		}
	}
}
