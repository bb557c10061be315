package main

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/policy/sim"
)

// replay returns a trace's figures, or its first fault.
func replay(trace string) string {
	header, rest, _ := strings.Cut(trace, "\n")
	r := begin(fields(header))
	for line := range strings.Lines(rest) {
		if fault := r.event(line, fields(line)); fault != "" {
			return fault
		}
	}
	return r.figures()
}

func TestCheckerConfirmsTheSimulatorAndDetectsFaults(t *testing.T) {
	cfg := sim.Config{Scenario: sim.Scenarios()[0], Mode: policy.Fair, Seed: 1}
	simulated := sim.Run(cfg)
	var trace strings.Builder
	if err := sim.WriteTrace(&trace, cfg, simulated); err != nil {
		t.Fatal(err)
	}
	if got, want := replay(trace.String()), sim.Judge(cfg.Scenario, simulated).Line(cfg.Scenario.Name); !strings.HasSuffix(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
	for _, fault := range []struct{ old, new, want string }{
		{"gpus=", "gpus=1", "a GPU is idle"},
		{"swap_ms=", "swap_ms=1", "should have ended"},
		{" arrive ", " end ", "a job arrives once"},
		{" assign ", " start ", "not the one it was assigned to"},
	} {
		if got := replay(strings.Replace(trace.String(), fault.old, fault.new, 1)); !strings.Contains(got, fault.want) {
			t.Errorf("%+v: got %s", fault, got)
		}
	}
}
