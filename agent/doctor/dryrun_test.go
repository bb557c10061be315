package doctor

import (
	"errors"
	"testing"

	"github.com/ahelme/comfyume/agent/operator"
	"github.com/ahelme/comfyume/cluster/cure"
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
	w := ward{View: status.View{Head: status.Head{Renting: true}}}
	w.workers()
	w.noteDryRun("The dry run failed.", []status.Problem{{Level: status.Fail, What: "no usable image"}}, nil)
	if got, want := w.found[0].Cure, cure.AddGPU.Say(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
