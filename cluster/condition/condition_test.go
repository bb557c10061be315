package condition_test

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestNamesStayText(t *testing.T) {
	p := condition.MachinePaused.New(condition.Args{Node: "{value}; %s", Value: "{node}"})
	if want := "New jobs on {value}; %s were paused by {node}."; p.Summary != want {
		t.Errorf("got %q, want %q", p.Summary, want)
	}
	if want := "comfyume-agent node drain --undo '{value}; %s'"; p.Cure != want {
		t.Errorf("got %q, want %q", p.Cure, want)
	}
}

func TestOneCauseIsOneRow(t *testing.T) {
	type rows = []status.Problem
	on := func(k *condition.Kind, node string) status.Problem { return k.New(condition.Args{Node: node}) }
	expiring, invalid := on(condition.CertificateExpiring, "a"), on(condition.CertificateInvalid, "a")
	elsewhere, billed := on(condition.CertificateInvalid, "b"), on(condition.BilledWhileDiskFull, "a")
	paused, leaving := on(condition.MachinePaused, "a"), on(condition.MachineLeaving, "a")
	leaving.Level = status.Fail
	for name, c := range map[string]struct{ all, want rows }{
		"a repeat":                     {rows{expiring, expiring}, rows{expiring}},
		"an effect":                    {rows{expiring, invalid}, rows{invalid}},
		"another machine, worst first": {rows{expiring, elsewhere}, rows{elsewhere, expiring}},
		"a chain":                      {rows{on(condition.StorageFull, "a"), on(condition.ReadOnlyDiskFull, "a"), billed}, rows{billed}},
		"a warning hides no failure":   {rows{paused, leaving}, rows{leaving, paused}},
		"an older server's problems":   {rows{{What: "one"}, {What: "two"}}, rows{{What: "one"}, {What: "two"}}},
	} {
		if got := condition.Merge(c.all); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v", name, got)
		}
		for _, p := range c.all {
			if row := condition.Row(p, c.all); !slices.Contains(c.want, row) {
				t.Errorf("%s: %s is represented by the hidden row %s", name, p.Code, row.Code)
			}
		}
	}
}
