package doctor

import (
	"errors"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/operator"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestDryRunReplacesTheDashboardsOlderWarning(t *testing.T) {
	older := status.Problem{Level: status.Fail, Cause: operator.CauseDryRun + " a machine", What: "no usable image"}
	for name, test := range map[string]struct {
		problems []status.Problem
		err      error
		want     []status.Level
	}{
		"fixed":       {want: []status.Level{status.OK}},
		"still there": {problems: []status.Problem{older}, want: []status.Level{status.Fail}},
		"no answer":   {err: errors.New("no reply"), want: []status.Level{status.Warn, status.Fail}},
	} {
		w := ward{View: status.View{Attention: []status.Problem{older}}}
		w.noteDryRun("The dry run passed.", test.problems, test.err)
		w.attention()
		if len(w.found) != len(test.want) {
			t.Fatalf("%s:\n%s", name, lines(w.found))
		}
		for i, f := range w.found {
			if f.Level != test.want[i] || f.Unchecked != (f.Level == status.Warn) {
				t.Errorf("%s:\n%s", name, lines(w.found))
			}
		}
	}
}

func TestNoRentedGPUIsPromisedAfterAFailedDryRun(t *testing.T) {
	view, _ := checkView(status.View{Head: status.Head{Renting: true}}, attention.Supply{OnDemand: true})
	w := ward{View: view}
	w.noteDryRun("The dry run failed.", []status.Problem{condition.DryRunFailed.New(condition.Args{Detail: "no usable image"})}, nil)
	w.attention()
	if len(view.Readiness) != 1 || len(w.found) != 1 || w.found[0].Code != condition.DryRunFailed.Code {
		t.Errorf("got\n%s", lines(w.found))
	}
}
