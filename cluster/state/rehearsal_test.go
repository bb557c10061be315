package state_test

import (
	"reflect"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestRehearsalProofsWaitForTheirLevel(t *testing.T) {
	full := func() operations.Rehearsal {
		return operations.Rehearsal{Runs: []operations.Run{{Template: "a", Version: "v"}}, Proofs: []operations.Proof{{Template: "a"}}, Timings: []operations.Timing{{Template: "a"}}}
	}
	for level, want := range map[uint32]operations.Rehearsal{13: {Runs: []operations.Run{{Template: "a"}}}, 14: full()} {
		m, command := state.New(quiet()), &operations.SetRehearsal{Rehearsal: full()}
		if _, err := apply(t, m, &state.SetLevel{Level: level}, ""); err != nil {
			t.Fatal(err)
		}
		if got := m.Fit(command); !reflect.DeepEqual(got, &operations.SetRehearsal{Rehearsal: want}) || !reflect.DeepEqual(command.Rehearsal, full()) {
			t.Errorf("level %d: got %+v from %+v, want %+v", level, got, command, want)
		}
	}
}

func TestRehearsalDraftWaitsForItsLevel(t *testing.T) {
	drafted := operations.Run{Template: "a", Drafted: true, DraftMillis: 1, FullMillis: 2, DraftFailure: "no"}
	for level, want := range map[uint32]operations.Run{16: {Template: "a"}, 17: drafted} {
		m, command := state.New(quiet()), &operations.SetRehearsal{Rehearsal: operations.Rehearsal{Runs: []operations.Run{drafted}}}
		if _, err := apply(t, m, &state.SetLevel{Level: level}, ""); err != nil {
			t.Fatal(err)
		}
		if got := m.Fit(command).(*operations.SetRehearsal).Runs[0]; got != want || command.Runs[0] != drafted {
			t.Errorf("level %d: got %+v from %+v, want %+v", level, got, command, want)
		}
	}
}

func TestOutOfMemoryWaitsForItsLevel(t *testing.T) {
	for level, want := range map[uint32]bool{18: false, 19: true} {
		m := state.New(quiet())
		if _, err := apply(t, m, &state.SetLevel{Level: level}, ""); err != nil {
			t.Fatal(err)
		}
		command := &operations.SetRehearsal{Rehearsal: operations.Rehearsal{Runs: []operations.Run{{OutOfMemory: true}}, Proofs: []operations.Proof{{OutOfMemory: true}}}}
		got := m.Fit(command).(*operations.SetRehearsal)
		if got.Runs[0].OutOfMemory != want || got.Proofs[0].OutOfMemory != want || !command.Runs[0].OutOfMemory || !command.Proofs[0].OutOfMemory {
			t.Errorf("level %d: got %+v from %+v", level, got, command)
		}
	}
}
