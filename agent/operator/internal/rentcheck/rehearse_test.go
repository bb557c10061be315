package rentcheck_test

import (
	"context"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
)

// rehearsals returns a desk with two templates. Its runs only end when a test ends them.
func rehearsals(view *world.World) *rehearsal.Desk {
	return &rehearsal.Desk{World: view, Offer: func(string) jobs.Price { return jobs.Price{} }, Stage: func(_ context.Context, _ peer.Verb, _, out any) error {
		if names, ok := out.(*[]string); ok {
			*names = []string{"image", "video"}
		}
		return nil
	}}
}

func (w *workshop) startRehearsing() operations.Rehearsal {
	w.start("a", status.Order{Rehearse: true})
	w.runUntil(operations.CheckRehearse)
	w.round()
	r := w.tables.Operations().Rehearsal
	r.Runs = slices.Clone(r.Runs)
	return r
}

func TestCheckEndsWithItsOwnMachinesRehearsal(t *testing.T) {
	for want, results := range map[status.CheckResult][2]operations.Result{
		status.CheckPassed:     {operations.Skipped, operations.Passed},
		status.CheckFailed:     {operations.Passed, operations.Refused},
		status.CheckCancelled:  {operations.Passed, operations.Stopped},
		status.CheckIncomplete: {operations.Skipped, operations.Skipped},
	} {
		inWorkshop(t, string(want), func(w *workshop) {
			r := w.startRehearsing()
			w.changeLeader()
			w.round()
			r.Runs[0].Result, r.Runs[1].Result = results[0], results[1]
			r.Runs = append(r.Runs, operations.Run{Template: "video", Worker: "studio/0"})
			w.must(cluster.Commit(w.t.Context(), w, &operations.SetRehearsal{Rehearsal: r}))
			w.finish(want, "of 2 runs passed")
			if now := w.tables.Operations().Rehearsal; now.Began != r.Began || !now.Running() {
				w.t.Errorf("the other machine's rehearsal didn't continue: %+v", now)
			}
		})
	}
}

func TestInterruptedCheckStopsItsRehearsal(t *testing.T) {
	for want, text := range map[status.CheckResult]string{status.CheckCancelled: "interrupted", status.CheckFailed: "time limit"} {
		inWorkshop(t, text, func(w *workshop) {
			w.startRehearsing()
			if want == status.CheckCancelled {
				_, err := orders.Run(w.t.Context(), w.checker.Verbs(), status.Order{Verb: status.VerbCancelCheck})
				w.must(err)
			}
			w.finish(want, text)
			if r := w.tables.Operations().Rehearsal; r.Count(operations.Stopped) != 2 {
				w.t.Errorf("got %+v, want both runs stopped", r)
			}
		})
	}
}

func TestCheckKeepsItsMachineForTheLastSecondTake(t *testing.T) {
	inWorkshop(t, "second take", func(w *workshop) {
		r := w.startRehearsing()
		r.Runs[0].Result, r.Runs[1].Result, r.Runs[1].SecondDue = operations.Passed, operations.Passed, true
		w.must(cluster.Commit(w.t.Context(), w, &operations.SetRehearsal{Rehearsal: r}))
		w.finish(status.CheckFailed, "timing a second take") // It never ends, so the time limit does.
		if r := w.tables.Operations().Rehearsal; r.Running() || r.Count(operations.Passed) != 2 {
			w.t.Errorf("got %+v, want it stopped with both runs passed", r)
		}
	})
}
