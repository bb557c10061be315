package capacity_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// playFaultyClass runs a class of two machines from 09:00, and returns its minutes without a GPU and its cost.
func (w *workshop) playFaultyClass(s operations.RentingSettings, end string) (lost, cost float64) {
	w.useTemplates()
	w.turnOn(s)
	w.planClass("09:00", end, 2)
	w.until("09:00")
	w.submit()
	for time.Now().Before(at(end)) {
		w.tick(step)
		if w.working() == 0 {
			lost += step.Minutes()
		}
	}
	for range 40 {
		w.tick(step)
	}
	w.wantNothingLeft()
	bill := w.mock.Bill()
	cost = bill.Total() - bill.Shared
	fmt.Printf("renting case=%s orders=%d minutes_without_gpu=%.0f cost=%.2f\n", w.t.Name(), len(w.tables.Operations().Renting.Machines), lost, cost)
	return lost, cost
}

func TestPersistentFaultGivesWayToAnotherOffer(t *testing.T) {
	race.SkipSlow(t)
	faults := map[string]fault{
		"volume":   {symptom: mountFails, offer: offer{volume: true}},
		"location": {symptom: lateError, offer: offer{location: "FIN-01"}},
	}
	for _, s := range []symptom{answers503, overQuota, lateNoCapacity, lateError, neverJoins, installFails, crashesSoon} {
		faults["type "+string(s)] = fault{symptom: s, offer: offer{typeName: h200}}
	}
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		for _, kind := range []string{"machines", "containers"} {
			if kind == "containers" && name == "location" { // Verda chooses theirs.
				continue
			}
			t.Run(kind+"/"+name, func(t *testing.T) {
				inWorkshop(t, func(w *workshop) {
					w.fault = faults[name]
					s := operations.RentingSettings{Types: []string{h200, h100}, Volume: "models", MaxPrice: euros(5), Containers: kind == "containers"}
					if lost, _ := w.playFaultyClass(s, "12:00"); lost >= 10 || w.counts().Done != 1 {
						t.Errorf("the class had no GPU for %.0f minutes:%s", lost, w.describeRows())
					}
				})
			})
		}
	}
}

func TestPersistentFaultOfEveryOfferIsCheap(t *testing.T) {
	race.SkipSlow(t)
	settings := operations.RentingSettings{Volume: "models", MaxPrice: euros(3)}
	for _, s := range []symptom{neverJoins, installFails, diesSoon} {
		t.Run(string(s), func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.fault = fault{symptom: s}
				_, cost := w.playFaultyClass(settings, "17:00")
				all := w.mock.Instances()
				if cost > 12 || all[len(all)-1].Created.Before(at("16:00")) { // A good day costs 35.
					t.Errorf("the class cost %.2f, or gave up:%s", cost, w.describeRows())
				}
			})
		})
	}
	t.Run("never joins until 11:30", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			w.fault = fault{symptom: neverJoins, until: at("11:30")}
			if lost, _ := w.playFaultyClass(settings, "17:00"); lost > 150+20+30+4 {
				t.Errorf("the class had no GPU for %.0f minutes:%s", lost, w.describeRows())
			}
		})
	})
}

func TestFailuresBesideAWorkingGPUDoNotDelayItsReplacement(t *testing.T) {
	for _, s := range []symptom{overQuota, installFails} {
		inWorkshop(t, func(w *workshop) {
			w.fault = fault{symptom: s, from: at("08:31"), until: at("09:40")}
			w.turnOn(operations.RentingSettings{Containers: true})
			w.planClass("09:00", "12:00", 2)
			w.until("09:40")
			w.wantJobRuns("09:45")
			w.gpus[0].off = true
			w.until("09:51")
			if w.working() == 0 {
				t.Errorf("%s: the class has no GPU:%s", s, w.describeRows())
			}
		})
	}
}

func TestOneFailedMountBesideAGoodOneKeepsTheVolume(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.fault = fault{symptom: mountFails, offer: offer{volume: true}, from: at("08:31"), until: at("08:32")}
		w.turnOn(operations.RentingSettings{Volume: "models", MaxPrice: euros(3)})
		w.planClass("09:00", "10:00", 2)
		w.until("08:50")
		w.wantMachines(3, 2)
		if next, err := w.leader.controller.NextPlacement(orders.Offer{}); err != nil || next.WithoutVolume {
			t.Errorf("the next class would get %+v, %v", next, err)
		}
	})
}
