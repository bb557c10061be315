package gputime_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/gputime"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/google/go-cmp/cmp"
)

const minute = 60_000

func TestSummarize(t *testing.T) {
	zone := cluster.TimeZoneNamed("Australia/Sydney")
	midnight := zone.StartOfDay(time.Date(2027, 1, 18, 3, 0, 0, 0, time.UTC), 0).UnixMilli()
	at := func(minutes int64) int64 { return midnight + minutes*minute }
	tables, index := state.New(slog.New(slog.DiscardHandler)), uint64(0)
	apply := func(minutes int64, cmds ...cluster.Command) {
		t.Helper()
		for _, c := range cmds {
			raw, err := state.Encode(c, "", "test")
			if err != nil {
				t.Fatal(err)
			}
			index++
			if _, err := state.DecodeAnswer(tables.Apply(index, at(minutes), [][]byte{raw})[0]); err != nil {
				t.Fatalf("%T: %v", c, err)
			}
		}
	}
	paid := jobs.Price{Hour: 1_000_000, Currency: "EUR"}
	start := func(minutes int64, name string, worker cluster.WorkerID, price jobs.Price) jobs.Lease {
		t.Helper()
		lease := jobs.Lease{Job: jobs.ID{User: "ann", Prompt: name}, Worker: worker, Epoch: 1}
		apply(minutes, &jobs.Submit{ID: lease.Job, BodyHash: name, Body: []byte("b")}, &jobs.Assign{Lease: lease, NoGPU: worker == "cpu/0"}, &jobs.Started{Lease: lease, Price: price})
		return lease
	}
	finish := func(minutes int64, lease jobs.Lease, phases jobs.Phases) {
		t.Helper()
		apply(minutes, &jobs.Finish{Lease: lease, State: jobs.Done, History: cluster.Ref(strings.Repeat("a", 64)), Phases: phases})
	}
	apply(-60, &state.SetLevel{Level: 13})

	finish(5, start(-5, "over-midnight", "gpu/0", paid), jobs.Phases{Loading: 2 * minute, Sampling: 6 * minute})
	finish(13, start(10, "older-machine", "gpu/1", paid), jobs.Phases{})
	rehearsed := start(20, "own-machine", "home/0", jobs.Price{})
	finish(24, rehearsed, jobs.Phases{TextEncoding: minute, Decoding: 2 * minute, Saving: minute})
	apply(25, &operations.SetRehearsal{Rehearsal: operations.Rehearsal{Began: at(19), Ended: at(25)}})
	apply(37, &jobs.Requeue{Lease: start(30, "lost-attempt", "gpu/0", paid)})
	apply(38,
		&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "n2", Name: "cpu", Roles: []cluster.Role{cluster.GPU}, Level: 13}}},
		&state.SetPaidOnly{Node: "n2", Worker: "cpu/0"},
		// A reserved worker that is gone takes no GPU's place.
		&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "n1", Name: "gpu", Roles: []cluster.Role{cluster.GPU}, Level: 13}}},
		&state.SetPaidOnly{Node: "n1", Worker: "gpu/2"},
		// An environment is no further worker.
		&models.PutWorker{Worker: models.Worker{ID: models.EnvironmentID("cpu", 0), Node: "n2", Caps: cluster.Ref(strings.Repeat("a", 64))}})
	finish(45, start(40, "paid-service", "cpu/0", paid), jobs.Phases{Other: 5 * minute})
	start(58, "running", "gpu/1", paid)
	apply(60, &operations.Meter{Rentals: []operations.Rental{
		{Node: "n1", Name: "gpu", From: at(-60), Until: at(60), Price: paid},
		{Node: "n2", Name: "cpu", From: at(-60), Until: at(60), Price: paid},
		{Node: "verda/replica/r", Name: "container", From: at(40), Until: at(50), Price: paid},
		{Node: "verda/volume/v", Name: "models", From: at(-60), Until: at(60), Price: paid},
		{Node: "verda/instance/i", Name: "unrelated", From: at(-60), Until: at(60), Price: paid},
	}})

	// A new leader has only the stored tables.
	var snapshot bytes.Buffer
	if err := tables.Snapshot()(&snapshot); err != nil {
		t.Fatal(err)
	}
	tables = state.New(slog.New(slog.DiscardHandler))
	if err := tables.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}

	own := jobs.Phases{TextEncoding: minute, Decoding: 2 * minute, Saving: minute}
	want := status.GPUTime{
		// Of 130 paid minutes today, 17 went to jobs: 5 measured, 3 on an older machine, 7 lost and 2 so far.
		Today:     status.TimeSplit{Phases: own.Plus(jobs.Phases{Loading: minute, Sampling: 3 * minute, Other: minute}), NotMeasured: 10 * minute, Idle: 113 * minute},
		Course:    status.TimeSplit{Phases: own.Plus(jobs.Phases{Loading: 2 * minute, Sampling: 6 * minute, Other: 2 * minute}), NotMeasured: 10 * minute, Idle: 228 * minute},
		Rehearsal: status.TimeSplit{Phases: own, Idle: 12 * minute},
	}
	if diff := cmp.Diff(want, gputime.Summarize(tables, tables.Operations(), zone, time.UnixMilli(at(60)))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := gputime.OfRun(tables, operations.Run{Job: rehearsed.Job, Millis: 4 * minute}); got != own {
		t.Errorf("the rehearsal's run: got %+v, want %+v", got, own)
	}
}
