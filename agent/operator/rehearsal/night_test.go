package rehearsal

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/policy/night"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway"
)

func TestTestJobNeitherInterruptsNorDelaysOvernightRenders(t *testing.T) {
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	w := &workshop{Machine: state.New(log)}
	stage := &Stage{
		Tables: w.Machine, Propose: w, Gateway: gateway.New(gateway.Config{Tables: w.Machine, Propose: w, Logger: log, PriorityUser: "admin", MaxWaiting: func() uint64 { return 9 }}),
		Own: func(context.Context) (cluster.User, error) { return "admin", nil },
	}
	commit := func(cmds ...cluster.Command) {
		t.Helper()
		for _, cmd := range cmds {
			if err := cluster.Commit(ctx, w, cmd); err != nil {
				t.Fatalf("%T: %v", cmd, err)
			}
		}
	}
	check := func(worker cluster.WorkerID, id string) (j jobs.Job) {
		t.Helper()
		run, err := stage.queue(ctx, peer.Who{}, cue{Run: operations.Run{Worker: worker}, ID: id, Small: true})
		if err != nil || run.Result != "" {
			t.Fatal(run, err)
		}
		w.Jobs(func(table *jobs.Table) { j, _ = table.Job(run.Job) })
		return j
	}
	commit(&state.SetLevel{Level: state.Level})
	if j := check("other/0", "by-day"); j.Priority != jobs.Instructor || j.Title != "Test job" {
		t.Errorf("by day, %q has priority %d", j.Title, j.Priority)
	}
	for _, name := range []string{"d", "e"} {
		commit(&dailies.Ask{Wish: dailies.Wish{Draft: name, Job: jobs.Submit{ID: jobs.ID{User: "ann", Prompt: name}, BodyHash: name, Body: []byte("b")}}})
	}
	render := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "d-1"}, Worker: "gpu/0", Epoch: 1}
	commit(&dailies.SetNight{Plan: dailies.Plan{Until: world.Now() + 3_600_000}},
		&dailies.Begin{ID: jobs.ID{User: "ann", Prompt: "d"}, Try: 1}, &jobs.Assign{Lease: render}, &jobs.Started{Lease: render})

	job := check(render.Worker, "at-night")
	if !IsAutomatic(&job) || addressee(&job) != render.Worker {
		t.Errorf("the test job isn't recognised: %+v", job)
	}
	gpu := []jobs.Claim{{Worker: render.Worker, Classes: map[string]bool{operations.Address(render.Worker, ""): true}}}
	w.Dailies(func(d *dailies.Table, table *jobs.Table) {
		if stops := night.Stops(night.View{View: policy.View{Jobs: table, Now: world.Now(), Busy: gpu}, Dailies: d}); len(stops) > 0 {
			t.Error("the test job interrupts the render")
		}
	})
	lease, history := jobs.Lease{Job: job.ID, Worker: render.Worker, Epoch: 1}, cluster.Ref(strings.Repeat("a", 64))
	commit(&jobs.Finish{Lease: render, State: jobs.Done, History: history},
		&jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease}, &jobs.Finish{Lease: lease, State: jobs.Done, History: history})
	w.Dailies(func(d *dailies.Table, table *jobs.Table) {
		if next, _ := night.Next(night.View{View: policy.View{Jobs: table, Now: world.Now(), Idle: gpu}, Dailies: d}); next == nil {
			t.Error("the GPU stays idle after the test job")
		}
	})
}
