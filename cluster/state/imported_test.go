package state_test

import (
	"maps"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestImportedPeopleAreEnrolled(t *testing.T) {
	m, index := state.New(quiet()), uint64(0)
	do := func(actor string, cmds ...cluster.Command) {
		for _, c := range cmds {
			raw, err := state.Encode(c, "", actor)
			if err != nil {
				t.Fatal(err)
			}
			index++
			m.Apply(index, int64(index), [][]byte{raw})
		}
	}
	put := func(u cluster.User) cluster.Command { return &people.Put{Name: u, Hash: "h"} }
	do("", &state.SetLevel{Level: 14}, put("unused"), put("new-password"), put("got-files"), put("recorded"))
	do("root", put("new-password"), put("created"), &files.PutDoc{User: "got-files", Path: "workflows/a.json", Data: []byte("{}")}, state.Imported(1, 2))
	do("", &state.SetLevel{Level: 15}, &state.RecordImport{Items: []string{state.ImportedAccount("recorded")}})

	want := map[cluster.User]bool{"unused": false, "new-password": false, "got-files": true, "created": true, "recorded": true}
	if got := m.Enrolled(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
