package state_test

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestConnectionOutlastsArchivedCoursesAndSnapshots(t *testing.T) {
	want := state.Connection{Name: "kept", Public: []state.ConnectionValue{{Field: "bucket", Value: "b"}}, KeyID: "k", Sealed: []byte{1}}
	m := state.New(quiet())
	var first [][]byte // one entry, because the history depends on its entries' times
	for _, c := range []cluster.Command{&state.SetLevel{Level: state.Level}, &state.PutConnection{Connection: want}} {
		raw, err := state.Encode(c, "", "admin")
		if err != nil {
			t.Fatal(err)
		}
		first = append(first, raw)
	}
	m.Apply(1, 1000, first)
	for i, c := range history(state.Level) {
		_, _ = apply(t, m, c, fmt.Sprint("id", i)) // The history includes refused commands.
	}
	restored := state.New(quiet())
	if err := restored.Restore(bytes.NewReader(snapshot(t, m))); err != nil {
		t.Fatal(err)
	}
	if got, _ := restored.Connection("kept"); !reflect.DeepEqual(got, want) || len(restored.Course().Archives) == 0 {
		t.Errorf("after %d archived courses: %+v", len(restored.Course().Archives), got)
	}
}
