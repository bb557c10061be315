package rehearsal

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func TestRehearsalRightAfterARestart(t *testing.T) {
	// machine is the leader's view of a machine with one GPU; the state "" means no report yet.
	machine := func(name string, phase comfyui.Phase) world.Machine {
		m := world.Machine{Node: state.Node{Member: cluster.Member{ID: cluster.NodeID(name), Name: name}}}
		if phase != "" {
			m.Here, m.Seen, m.Workers = true, world.Now(), []status.Worker{{ID: cluster.WorkerID(name + "/0"), State: string(phase)}}
		}
		return m
	}
	type phases = []comfyui.Phase
	for name, c := range map[string]struct {
		before, after phases // the reports that follow arrive after one second
		gpus          int
	}{
		"ComfyUI is restarting":      {phases{comfyui.Booting}, phases{comfyui.Importing}, 1},
		"ComfyUI was just started":   {phases{comfyui.Stopped}, phases{"idle"}, 1},
		"the leader has restarted":   {phases{"idle", ""}, phases{"idle", "idle"}, 2},
		"one of two machines is off": {phases{"idle", ""}, phases{"idle", ""}, 1},
		"ComfyUI stays stopped":      {phases{comfyui.Stopped}, phases{comfyui.Stopped}, 0},
		"ComfyUI keeps crashing":     {phases{comfyui.Looping}, phases{comfyui.Looping}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &workshop{Machine: state.New(slog.New(slog.DiscardHandler)), began: time.Now()}
				d := &Desk{Stage: w.gateway, World: &world.World{Machine: w.Machine, Propose: w, Machines: func() (all []world.Machine) {
					now := c.before
					if time.Since(w.began) >= time.Second {
						now = c.after
					}
					for i, phase := range now {
						all = append(all, machine(string(rune('a'+i)), phase))
					}
					return all
				}}}
				if err := d.Commit(t.Context(), &state.SetLevel{Level: state.Level}); err != nil {
					t.Fatal(err)
				}
				_, err := d.Do(t.Context(), status.Order{Verb: "rehearsal/begin"})
				if refused := err != nil; refused != (c.gpus == 0) || refused && cluster.CodeOf(err) != cluster.Conflict {
					t.Fatalf("starting the rehearsal: %v", err)
				}
				if runs := w.Operations().Rehearsal.Runs; len(runs) != 2*c.gpus {
					t.Errorf("planned %d runs, want two templates on each of %d GPUs", len(runs), c.gpus)
				}
			})
		})
	}
}
