package templatecheck

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestRunTimesCountOnlyForTheirTypeAndSetup(t *testing.T) {
	for name, c := range map[string]struct {
		instanceType string
		change       func(*workshop)
		want         int64
	}{
		"same setup":      {"L40S", func(*workshop) {}, 70_000},
		"machine is gone": {"L40S", func(w *workshop) { w.view.Workers, w.ops.Renting.Machines = nil, nil }, 70_000},
		"another type":    {"H100", func(*workshop) {}, 0},
		"no type":         {"", func(*workshop) {}, 0},
		"edited template": {"L40S", func(w *workshop) { w.view.Templates[0].Version = "2" }, 0},
		"newer ComfyUI":   {"L40S", func(w *workshop) { w.ops.Software.Version = "0.34.0" }, 0},
	} {
		w := newWorkshop(t)
		w.rehearse(0, operations.Passed)
		last := status.Rehearsal{Rehearsal: w.ops.Rehearsal, Lines: []status.Run{
			{Run: operations.Run{Template: "film", Device: w.view.Workers[0].Device, Result: operations.Passed, Millis: 70_000}},
			{Run: operations.Run{Template: "film", Device: "cuda:0 RTX 3060 : native", Result: operations.Passed, Millis: 400_000}},
		}}
		c.change(w)
		if got := TimedRuns(&w.view, w.ops, last, c.instanceType)["film"].Millis; got != c.want {
			t.Errorf("%s: got %d ms, want %d", name, got, c.want)
		}
	}
}
