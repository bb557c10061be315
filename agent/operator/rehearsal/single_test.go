package rehearsal

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestOnlyALeavingMachinesOwnJobsAreIgnoredAndCancelled(t *testing.T) {
	w := &workshop{Machine: state.New(slog.New(slog.DiscardHandler))}
	d := &Desk{World: &world.World{Machine: w.Machine, Propose: w}}
	cases := map[string]struct {
		worker   cluster.WorkerID
		clientID string
		want     jobs.State
	}{
		"own":   {"gpu/0", client, jobs.Cancelled},
		"other": {"gpu-2/0", client, jobs.Pending},
		"tab":   {"gpu/0", "tab", jobs.Pending},
	}
	var ids []jobs.ID
	for name, c := range cases {
		job := &jobs.Submit{
			ID: jobs.ID{User: "admin", Prompt: name}, BodyHash: name, Body: []byte("b"), Priority: jobs.Instructor,
			ClientID: c.clientID, Classes: []string{operations.Address(c.worker, "")},
		}
		ids = append(ids, job.ID)
		if err := d.Commit(t.Context(), job); err != nil {
			t.Fatal(err)
		}
	}
	got := WithoutStranded(d.World, ids, func(machine string) bool { return machine == "gpu" })
	if len(got) != 2 || slices.Contains(got, jobs.ID{User: "admin", Prompt: "own"}) {
		t.Errorf("a machine would be rented for %v", got)
	}
	if err := d.CancelJobs(t.Context(), "gpu"); err != nil {
		t.Fatal(err)
	}
	for name, c := range cases {
		if j, _ := d.Job(jobs.ID{User: "admin", Prompt: name}); j.State != c.want {
			t.Errorf("%s job is %q, want %q", name, j.State, c.want)
		}
	}
}
