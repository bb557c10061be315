package state_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestPhasesWaitForTheirLevel(t *testing.T) {
	measured := jobs.Phases{Sampling: 7}
	for level, want := range map[uint32]jobs.Phases{12: {}, 13: measured} {
		m := state.New(quiet())
		if _, err := apply(t, m, &state.SetLevel{Level: level}, ""); err != nil {
			t.Fatal(err)
		}
		if got := m.Fit(&jobs.Finish{Phases: measured}).(*jobs.Finish).Phases; got != want {
			t.Errorf("level %d: got %+v, want %+v", level, got, want)
		}
	}
}
