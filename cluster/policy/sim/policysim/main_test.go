package main

import (
	"reflect"
	"testing"

	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/policy/sim"
)

func TestParallelRunsGiveEachSeedsOwnFigures(t *testing.T) {
	scenario := sim.Scenarios()[0]
	var want []sim.Figures
	for _, seed := range []uint64{7, 8} {
		want = append(want, sim.Judge(scenario, sim.Run(sim.Config{Scenario: scenario, Mode: policy.FIFO, Seed: seed, Stage: ahead})))
	}
	if got := many(scenario, policy.FIFO, 7, 2, policy.Bounds{}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
