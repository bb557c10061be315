package setup_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

func TestRollingBackReachesTheTestedVersion(t *testing.T) {
	for name, c := range map[string]struct {
		updates, stops string
		online         bool // and still running the first version
	}{
		"never updated":              {},
		"never updated, with a GPU":  {online: true},
		"updated twice":              {updates: "9.1.0 9.2.0", stops: "9.1.0"},
		"an update that never ran":   {updates: "9.1.0", stops: "9.0.0", online: true},
		"an update that was revoked": {updates: "9.1.0 9.0.0", online: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkshop(t, state.Level)
			w.round(running("9.0.0", "linux", "x==1"))
			if !c.online {
				w.reports = nil
			}
			for version := range strings.FieldsSeq(c.updates) {
				w.order("comfyui/switch", version)
			}
			for _, want := range append(strings.Fields(c.stops), install.Tested) {
				offered := w.round(w.reports...).Rollback
				w.order("comfyui/rollback", "")
				if got := w.Operations().Software.Version; got != want || offered != want {
					t.Fatalf("offered %q and rolled back to %q, want %s", offered, got, want)
				}
			}
		})
	}
}

func TestRollingBackIsNotAnUpdate(t *testing.T) {
	for _, version := range []string{"0.29.0", install.Tested} {
		w := newWorkshop(t, state.Level)
		w.round(running(version, "linux", "x==1"))
		if _, err := w.leader().Do(t.Context(), status.Order{Verb: "comfyui/rollback"}); err == nil || w.round().Version != version {
			t.Errorf("rolling back from %s gave %s (%v)", version, w.round().Version, err)
		}
	}
}

func TestChoosingTheTestedVersionCanBeRepeatedAndUndone(t *testing.T) {
	w := newWorkshop(t, state.Level)
	w.round(running("9.0.0", "linux", "x==1"))
	w.order("comfyui/update", "9.1.0")
	w.order("comfyui/switch", "tested")
	w.round(running(install.Tested, "linux", "x==2"))
	w.order("comfyui/switch", "tested")
	if got := w.round(); got.Version != install.Tested || len(got.Locks) != 1 || w.Operations().Software.Trial != "" {
		t.Fatalf("got %+v and %+v", got, w.Operations().Software)
	}
	w.order("comfyui/rollback", "")
	if got := w.round(); got.Version != "9.0.0" || len(got.Locks) != 1 {
		t.Errorf("after undoing it: %+v", got)
	}
}

func TestAFailedRehearsalOffersTheTestedVersion(t *testing.T) {
	type proofs = []operations.Proof
	const earlier, last = 1, 2
	proof := func(template, version string, began int64, result operations.Result) operations.Proof {
		return operations.Proof{Template: template, Began: began, Result: result, Setup: operations.RunSetup{Release: version}}
	}
	failure := proof("video", "9.0.0", last, operations.Failed)
	for name, c := range map[string]struct {
		proofs proofs
		want   bool
	}{
		"the first rehearsal failed":    {proofs{failure}, true},
		"only another template passed":  {proofs{failure, proof("image", "9.0.0", last, operations.Passed)}, true},
		"it passed on another machine":  {proofs{failure, proof("video", "9.0.0", last, operations.Passed)}, false},
		"the tested version failed too": {proofs{proof("video", install.Tested, earlier, operations.Failed), failure}, false},
		"an update's trial failed":      {proofs{proof("video", "9.1.0", last, operations.Failed)}, false},
		"an earlier rehearsal failed":   {proofs{proof("video", "9.0.0", earlier, operations.Failed)}, false},
	} {
		w := newWorkshop(t, state.Level)
		w.round(running("9.0.0", "linux", "x==1"))
		w.commit(&operations.SetRehearsal{Rehearsal: operations.Rehearsal{Began: last, Ended: last + 1, Proofs: c.proofs}})
		if offer := w.round().Offer; (offer != nil) != c.want {
			t.Errorf("%s: got the offer %+v", name, offer)
		}
		w.order("comfyui/switch", "tested")
		if offer := w.round().Offer; offer != nil {
			t.Errorf("%s: the offer remains after switching", name)
		}
	}
}

func TestGoingBackWarnsThatTakesMayDiffer(t *testing.T) {
	for order, want := range map[[2]string]bool{{"comfyui/rollback"}: true, {"comfyui/switch", "tested"}: true, {"comfyui/switch", "9.1.0"}: false} {
		w := newWorkshop(t, state.Level)
		w.round(running("9.0.0", "linux", "x==1"))
		message, err := w.leader().Do(t.Context(), status.Order{Verb: order[0], Name: order[1]})
		if err != nil || strings.Contains(message, "Takes made with 9.0.0 may differ") != want {
			t.Errorf("%q: got %q, %v", order, message, err)
		}
	}
}
