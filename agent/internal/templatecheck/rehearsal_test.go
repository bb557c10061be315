package templatecheck

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

type workshop struct {
	t           *testing.T
	view        status.View
	ops         operations.Table
	courseSince int64
}

// newWorkshop rents an L40S, and has one visible and one hidden template.
func newWorkshop(t *testing.T) *workshop {
	w := &workshop{t: t, view: status.View{Now: 1000, Templates: []status.Template{{Name: "film", Version: "1"}, {Name: "draft", Hidden: true}}}}
	w.ops.Releases.Default, w.ops.Renting.Settings = "0.33.0", operations.RentingSettings{On: true, Types: []string{"L40S"}}
	w.rent("L40S")
	return w
}

func (w *workshop) rent(kind string) {
	w.ops.Renting.Machines = []operations.Rented{{Name: "gpu", Type: kind}}
	w.view.Workers = []status.Worker{{ID: "gpu/0", State: "idle", Device: "cuda:0 " + kind + " : native", ComfyUI: w.ops.Version()}}
}

func (w *workshop) rehearse(template int, results ...operations.Result) {
	w.view.Now++
	r, t, worker := &w.ops.Rehearsal, w.view.Templates[template], w.view.Workers[0]
	r.Proofs = Proofs(w.ops)
	r.Began, r.Ended = w.view.Now, w.view.Now
	for _, result := range results {
		r.Proofs = Record(r.Proofs, w.ops, operations.Run{Template: t.Name, Version: t.Version, Worker: worker.ID, Result: result}, worker, worker.ComfyUI)
	}
}

func (w *workshop) expect(want string) {
	w.t.Helper()
	v := w.view
	v.Templates = slices.Clone(v.Templates)
	AddRehearsal(&v, w.ops, w.courseSince)
	if got, step := codes(v.Readiness), condition.Checklist([]string{"rehearsal"}, v.Readiness)[0]; got != want || step.Done != (want == "") {
		w.t.Errorf("got %q and %+v, want %q", got, step, want)
	}
}

func TestRehearsalCountsForWhatItRanWith(t *testing.T) {
	for want, change := range map[string]func(*workshop){
		"rehearsal-template-changed": func(w *workshop) { w.view.Templates[0].Version = "2" },
		"rehearsal-gpu-changed":      func(w *workshop) { w.ops.Renting.Settings.Types = []string{"V100", "L40S"} },
		"rehearsal-comfyui-changed":  func(w *workshop) { w.ops.Software.Version = "0.34.0" },
		"rehearsal-old":              func(w *workshop) { w.view.Now += maxAge.Milliseconds() + 1 },
		"rehearsal-incomplete":       func(w *workshop) { w.courseSince = w.view.Now },
		"rehearsal-packs-changed": func(w *workshop) {
			w.ops.Software.Environments = []operations.Environment{{Packs: []operations.Pin{{Name: "grain"}}}}
		},
	} {
		t.Run(want, func(t *testing.T) {
			w := newWorkshop(t)
			w.expect("rehearsal-missing")
			w.rehearse(0, operations.Passed)
			w.expect("")
			w.view.Workers, w.ops.Renting.Machines = nil, nil
			w.expect("")
			change(w)
			w.expect(want)
			w.rent(w.ops.Renting.Settings.Types[0])
			w.rehearse(0, operations.Passed)
			w.expect("")
			undone := newWorkshop(t)
			undone.ops.Rehearsal = w.ops.Rehearsal
			undone.expect("")
		})
	}
}

func TestPassedTemplateIsNotUncheckedOnceTheGPUIsGone(t *testing.T) {
	w := newWorkshop(t)
	w.rehearse(0, operations.Passed)
	w.view.Workers, w.ops.Renting.Machines = nil, nil
	check := func(want string) {
		t.Helper()
		v := w.view
		v.Templates = slices.Clone(v.Templates)
		AddModels(&v, dispatch.World{Table: catalogue.Restore(catalogue.Snapshot{})})
		AddRehearsal(&v, w.ops, 0)
		if got := codes(v.Readiness); got != want || v.Templates[0].Problem != nil {
			t.Errorf("got %q, want %q; the template that passed shows %+v", got, want, v.Templates[0].Problem)
		}
	}
	check("")
	w.view.Templates[1].Hidden = false
	check("templates-unchecked rehearsal-incomplete")
}

func TestFailureLastsUntilThatTemplatePassesOrIsHidden(t *testing.T) {
	w := newWorkshop(t)
	w.rehearse(0, operations.Refused, operations.Passed)
	w.rehearse(1, operations.Passed)
	w.rehearse(0, operations.Stopped)
	w.expect("rehearsal-failed")
	w.rehearse(0, operations.Passed)
	w.rehearse(1, operations.Failed)
	w.expect("")
	w.ops.Rehearsal.Ended = 0
	w.expect("rehearsal-running")
}

func TestSkippedTemplateNeedsAnotherThatPassed(t *testing.T) {
	w := newWorkshop(t)
	w.rehearse(0, operations.Skipped)
	w.expect("rehearsal-all-skipped")
	w.view.Templates[1].Hidden = false
	w.expect("rehearsal-incomplete")
	w.rehearse(1, operations.Passed)
	w.expect("")
}

func TestSecondChoiceCountsUntilAnotherGPUIsOnline(t *testing.T) {
	w := newWorkshop(t)
	w.ops.Renting.Settings.Types = []string{"H100", "L40S"}
	w.rehearse(0, operations.Passed)
	w.view.Workers[0].Device = "cuda:1 L40S : cudaMallocAsync"
	w.expect("")
	w.view.Workers[0].ComfyUI = "0.34.0"
	w.expect("rehearsal-comfyui-changed")
	w.rent("H100")
	w.expect("rehearsal-gpu-changed")
}

func TestAnyRentedTypeCountsWithinAPrice(t *testing.T) {
	w := newWorkshop(t)
	w.ops.Renting.Settings.Types, w.ops.Renting.Settings.MaxPrice.Hour = nil, 2e6
	w.ops.Renting.Machines = nil // The GPU is the instructor's own.
	w.rehearse(0, operations.Passed)
	w.expect("rehearsal-gpu-changed")
	w.rent("H100")
	w.rehearse(0, operations.Passed)
	w.expect("")
}

func TestTrialOnlyCountsForItsVersion(t *testing.T) {
	w := newWorkshop(t)
	w.rehearse(0, operations.Passed)
	w.ops.Rehearsal.Trial = "0.34.0"
	w.rehearse(0, operations.Failed)
	w.expect("")
	w.rehearse(0, operations.Passed)
	w.ops.Software.Version = "0.34.0"
	w.rent("L40S")
	w.expect("")
}

func TestRehearsalWithoutProofsStillCounts(t *testing.T) {
	w := newWorkshop(t)
	w.ops.Rehearsal = operations.Rehearsal{Began: 5, Ended: 6, Runs: []operations.Run{{Template: "film", Worker: "gpu/0", Device: "L40S", Result: operations.Passed}}}
	w.expect("")
	w.rehearse(1, operations.Passed)
	w.expect("")
	w.ops.Renting.Settings.Types = []string{"V100"}
	w.expect("rehearsal-gpu-changed")
	w.view.Templates[0].Changed = 7
	w.expect("rehearsal-template-changed")
}

func TestTemplateWithNodePacksOnlyCountsWithItsCapture(t *testing.T) {
	w := newWorkshop(t)
	w.ops.Rehearsal = operations.Rehearsal{Began: 5, Ended: 6, Runs: []operations.Run{{Template: "film", Worker: "gpu/0", Device: "L40S", Result: operations.Passed}}}
	capture := &w.view.Templates[0].Capture
	*capture = status.Capture{State: status.CaptureDue, Packs: true}
	w.expect("rehearsal-incomplete") // An earlier release passed it.
	*capture = status.Capture{State: status.CaptureDone, Packs: true, Since: 7}
	w.expect("rehearsal-incomplete")

	*capture = status.Capture{State: status.CaptureDue, Packs: true}
	w.rehearse(0, operations.Skipped)
	w.expect("rehearsal-incomplete")
	*capture = status.Capture{State: status.CaptureDone, Packs: true, Since: w.view.Now + 1}
	w.expect("rehearsal-incomplete")
	w.rehearse(0, operations.Passed)
	capture.State = status.CaptureOutdated
	w.expect("")
}

func TestARentalForARehearsalCountsAsOne(t *testing.T) {
	w := newWorkshop(t)
	w.ops.Renting.Check = operations.RentCheck{Began: 1, Rehearse: true}
	w.expect("rehearsal-running")
	w.ops.Renting.Check.Finished = []operations.CheckOutcome{{Step: operations.CheckRent, Result: operations.Failed}}
	w.expect("rehearsal-aborted")
	w.rehearse(0, operations.Passed)
	w.expect("")
}
