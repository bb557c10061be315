package arrivals

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestJobWaitsForTheWorkerThatLacksFewestModels(t *testing.T) {
	tables, id := state.New(slog.New(slog.DiscardHandler)), jobs.ID{User: "ann", Prompt: "p"}
	for i, command := range []cluster.Command{&state.SetLevel{Level: state.Level}, &jobs.Submit{ID: id, BodyHash: "h", Body: []byte("body"), Models: []string{"unet", "vae"}}} {
		raw, err := state.Encode(command, "", "")
		if err != nil {
			t.Fatal(err)
		}
		tables.Apply(uint64(i+1), 1, [][]byte{raw})
	}
	tables.Jobs(func(table *jobs.Table) {
		view := policy.View{Jobs: table, Idle: []jobs.Claim{{}}, Busy: []jobs.Claim{{Models: map[string]bool{"unet": true}}}, Listed: func(string) bool { return true }}
		for kind, want := range map[policy.ObstacleKind]string{policy.NeedsModel: "map[0:[vae]]", policy.OwnerPaused: "map[]"} {
			if got := Lacked(&view, &policy.Forecast{Told: []policy.Told{{Job: id, Obstacle: policy.Obstacle{Kind: kind}}}}); fmt.Sprint(got) != want {
				t.Errorf("%s: got %v, want %s", kind, got, want)
			}
		}
	})
}

func TestJobsStartAfterTheirLastModelAndTheJobsAhead(t *testing.T) {
	ready := map[string]time.Time{"early": time.UnixMilli(100), "late": time.UnixMilli(5000)}
	forecast := policy.Forecast{Last: jobs.Turn{Start: 700, Load: 100, Run: 200}, Told: slices.Repeat([]policy.Told{{Turn: jobs.Turn{Run: 600, Reason: "paused"}}}, 5)}
	awaited := map[int][]string{0: {"early"}, 1: {"late", "early"}, 2: {"early", "unknown", "late"}, 3: {"early", "late"}}
	Tell(&forecast, awaited, 2, func(model string) (string, time.Time) { return model, ready[model] })
	for i, want := range []string{"early 1000", "late 5000", "unknown 0", "late 5300", "paused 0"} {
		if got := fmt.Sprintf("%s %d", forecast.Told[i].Reason, forecast.Told[i].Start); got != want {
			t.Errorf("job %d: got %s, want %s", i, got, want)
		}
	}
}
