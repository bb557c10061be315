package state_test

import (
	"reflect"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestPackSourcesWaitForTheirLevel(t *testing.T) {
	with := func(p operations.Pin) *operations.SetSoftware {
		return &operations.SetSoftware{Software: operations.Software{
			Packs: []operations.Pack{{Pin: p}}, Environments: []operations.Environment{{Packs: []operations.Pin{p}, Before: []operations.Pin{p}}},
		}}
	}
	full := operations.Pin{Name: "a", Build: true, Sources: operations.EncodeSources([]operations.GitSource{{Folder: "lib"}})}
	for level, want := range map[uint32]operations.Pin{state.PackBuildsLevel - 1: {Name: "a"}, state.PackBuildsLevel: full} {
		m, command := state.New(quiet()), with(full)
		if _, err := apply(t, m, &state.SetLevel{Level: level}, ""); err != nil {
			t.Fatal(err)
		}
		if got := m.Fit(command); !reflect.DeepEqual(got, with(want)) || !reflect.DeepEqual(command, with(full)) {
			t.Errorf("level %d: got %+v from %+v, want %+v", level, got, command, want)
		}
	}
}
