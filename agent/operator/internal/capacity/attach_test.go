package capacity_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// atOddVerda is like inWorkshop, with the templates and a mock that behaves in another plausible way.
func atOddVerda(t *testing.T, quirk func(*verdamock.Config), test func(*workshop)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorkshop(t, 1, state.Level, quirk)
		w.useTemplates()
		test(w)
	})
}

func TestVolumeIsAttachedOnlyIfTheOrderDidNot(t *testing.T) {
	for name, wantCalls := range map[string]int{"attached": 0, "ignored": 2, "refused": 2} {
		atOddVerda(t, func(c *verdamock.Config) { c.IgnoreExistingVolumes = name == "ignored" }, func(w *workshop) {
			if name == "refused" {
				w.fault.symptom = refusesVolumes
			}
			w.turnOn(operations.RentingSettings{Volume: "models"})
			w.planClass("08:40", "09:10", 2)
			w.until("08:18")
			if calls := w.mock.Calls()["PUT /volumes"]; w.working() != 2 || calls != wantCalls || len(w.problems()) > 0 {
				t.Errorf("%s: %d GPUs work after %d calls: %+v", name, w.working(), calls, w.problems())
			}
			w.until("09:20")
			w.wantMachines(2, 0)
			w.wantNothingLeft()
		})
	}
}

func TestAttachingThatDetachesAnotherMachineIsReportedAndNotRepeated(t *testing.T) {
	atOddVerda(t, func(c *verdamock.Config) { c.IgnoreExistingVolumes, c.AttachReplaces = true, true }, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Volume: "models"})
		for _, clock := range []string{"08:06", "08:12", "08:18"} {
			w.order(status.Order{Verb: "renting/rent"})
			w.until(clock)
		}
		w.wantCondition(condition.VolumeDetached)
		if calls := w.mock.Calls()["PUT /volumes"]; calls != 2 {
			t.Errorf("the volume was attached %d times, want 2", calls)
		}
	})
}

func TestClassGoesWithoutTheVolumeOnlyWhereTheSettingsAllow(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.fault = fault{symptom: mountFails, offer: offer{volume: true}, until: at("09:30")}
		settings := operations.RentingSettings{Types: []string{h100}, Volume: "models"}
		w.turnOn(settings)
		w.planClass("08:40", "12:00", 1)
		w.until("08:50")
		w.wantProblem("renting paused", "couldn't use the shared volume")
		w.wantMachines(4, 0)

		settings.MaxPrice = euros(3)
		w.turnOn(settings)
		w.until("09:30")
		w.wantMachines(5, 1)
		w.wantCondition(condition.RentingWithoutVolume)
		if got, want := instanceOffer(w.mock.Live()[0]), (offer{h100, "FIN-01", false}); got != want || w.working() != 1 {
			t.Errorf("got %+v, want %+v", got, want)
		}

		w.turnOn(settings) // as the advice says, once the volume is repaired
		w.order(status.Order{Verb: "renting/release", Name: w.mock.Live()[0].Hostname})
		w.until("09:40")
		if !instanceOffer(w.mock.Live()[0]).volume || w.working() != 1 {
			t.Errorf("the volume wasn't tried again:%s", w.describeRows())
		}
	})
}

func TestADeletedDiskThatIsStillListedIsNoProblem(t *testing.T) {
	atOddVerda(t, func(c *verdamock.Config) { c.DiskLag = 40 * time.Second }, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Volume: "models"})
		w.planClass("08:40", "09:10", 2)
		w.until("09:05")
		for range 80 {
			w.tick(15 * time.Second)
			w.wantNoProblems()
		}
		w.wantMachines(2, 0)
		w.wantNothingLeft()
		for _, row := range w.tables.Operations().Renting.Machines {
			if row.Stage != operations.StageDeleted {
				t.Errorf("%s is still %v", row.Name, row.Stage)
			}
		}
		if w.mock.Calls()["DELETE /volumes/{id}"] == 0 {
			t.Errorf("no disk was deleted a second time: %v", w.mock.Calls())
		}
	})
}
