package state_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestOffloadedRecords(t *testing.T) {
	m := state.New(quiet())
	after := func(d time.Duration, c cluster.Command) {
		t.Helper()
		index, now := m.Applied()
		if _, err := state.DecodeAnswer(m.Apply(index+1, now+d.Milliseconds(), [][]byte{encode(t, c, "")})[0]); err != nil {
			t.Fatalf("%T: %v", c, err)
		}
	}
	expect := func(when string, records, inUse int, sweepDue bool) {
		t.Helper()
		_, now := m.Applied()
		if r, u, due := len(m.OffloadedFiles()), len(m.OffloadedInUse()), m.OffloadSweepDue(time.UnixMilli(now)); r != records || u != inUse || due != sweepDue {
			t.Fatalf("%s: %d records, %d in use, sweep due %v; want %d, %d, %v", when, r, u, due, records, inUse, sweepDue)
		}
	}
	save, remove := &files.PutDoc{User: "ann", Path: "a.json", Ref: ref, Size: 5}, &files.DeleteDoc{User: "ann", Path: "a.json"}
	put, sweep := &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: 5, Store: "s"}}}, &state.SweepOffloaded{}
	after(time.Second, &state.SetLevel{Level: state.Level})
	after(0, save)
	after(0, put)
	after(2*state.OffloadGrace, sweep)
	expect("in use", 1, 1, false)

	restored := state.New(quiet())
	if err := restored.Restore(bytes.NewReader(snapshot(t, m))); err != nil {
		t.Fatal(err)
	}
	if f, ok := restored.Offloaded(ref); !ok || f.Size != 5 || f.Store != "s" || restored.Digest() != m.Digest() {
		t.Fatalf("restored from a snapshot: %+v", f)
	}

	after(0, remove)
	expect("just deleted", 1, 0, true)
	after(0, sweep)
	after(state.OffloadGrace-time.Second, sweep)
	expect("within the grace period", 1, 0, false)
	after(time.Second, save)
	after(0, sweep)
	expect("uploaded again just before the sweep", 1, 1, false)
	after(0, remove)
	after(0, sweep)
	after(state.OffloadGrace, &state.Noop{})
	expect("after the grace period", 1, 0, true)
	after(0, sweep)
	expect("swept", 0, 0, false)

	after(0, save)
	after(0, put)
	stale := m.OffloadedFiles()
	after(0, put)
	after(0, &state.ForgetOffloaded{Files: stale})
	expect("after a delayed ForgetOffloaded", 1, 1, false)
	after(0, &state.ForgetOffloaded{Files: m.OffloadedFiles()})
	expect("forgotten", 0, 0, false)
}
