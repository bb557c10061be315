package state_test

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestEndedJobDoesNotKeepItsInputStored(t *testing.T) {
	m := state.New(slog.New(slog.DiscardHandler))
	lease := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "p"}, Worker: "gpu/0", Epoch: 1}
	for _, step := range []struct {
		cmd  cluster.Command
		kept bool
	}{
		{&jobs.Submit{ID: lease.Job, BodyHash: "h", Body: []byte("body"), Inputs: []jobs.Input{{Name: "a.mov", Ref: ref}}}, true},
		{&jobs.Assign{Lease: lease}, true},
		{&jobs.Started{Lease: lease}, true},
		{&jobs.Cancel{IDs: []jobs.ID{lease.Job}}, true},
		{&jobs.Requeue{Lease: lease}, false},
	} {
		if _, err := apply(t, m, step.cmd, ""); err != nil {
			t.Fatal(err)
		}
		if kept := slices.Contains(m.Refs(cluster.Change{Tables: map[string]uint64{"all": 1}}), ref); kept != step.kept {
			t.Errorf("after %T, the input is kept: %v", step.cmd, kept)
		}
	}
}
