package capacity_test

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// rehearseOn records that every template passed on a type.
func (w *workshop) rehearseOn(typeName string) {
	r := w.tables.Operations().Rehearsal
	r.Began, r.Ended = world.Now(), world.Now()
	for _, name := range []string{"Harbour", "Storm", "Still"} {
		r.Proofs = append(slices.Clip(r.Proofs), operations.Proof{Template: name, Began: r.Began, Result: operations.Passed, Setup: operations.RunSetup{Type: typeName}})
	}
	w.commit(&operations.SetRehearsal{Rehearsal: r})
	w.readTemplates()
}

func TestFormRehearsalAndClassGetTheSameGPU(t *testing.T) {
	const l40s = "1L40S.20V"
	for name, c := range map[string]struct {
		types      []string
		price      float64
		soldOutIn  string
		want       string // "" for any other than the rehearsed type
		lessMemory bool
		note       string
	}{
		"rehearsed":       {price: 4, want: h200, note: "much cheaper"},
		"listed first":    {types: []string{l40s}, price: 4, want: l40s, lessMemory: true, note: "you rehearsed"},
		"above her price": {price: 2.5, lessMemory: true, note: "you rehearsed"},
		"home sold out":   {price: 4, soldOutIn: "FIN-01", want: h200, note: "in FIN-02 now, without the shared volume"},
	} {
		inWorkshop(t, func(w *workshop) {
			w.useTemplates()
			w.rehearseOn(h200)
			if c.soldOutIn != "" {
				w.mock.SetStock("", c.soldOutIn, false, false)
			}
			w.turnOn(operations.RentingSettings{Types: c.types, Volume: "models", MaxPrice: euros(c.price)})
			w.planClass("09:00", "10:00", 1)
			controller, shown := w.leader.controller, w.plan().Renting
			form := recommend.Choice{Workload: w.workload, Offers: shown.Offers, Settings: shown.RentingSettings}
			expected := controller.UnitPrice()
			if warned := slices.ContainsFunc(w.problems(), condition.LessMemoryThanRehearsed.Is); warned != c.lessMemory || !strings.Contains(fmt.Sprint(form.Notes()), c.note) {
				t.Errorf("%s: got %+v and %+v", name, w.problems(), form.Notes())
			}
			next, err := controller.NextPlacement(orders.Offer{})
			if err == nil {
				_, err = controller.Rent(w.t.Context(), orders.Rent{Offer: orders.Offer{Type: next.Type.Name}, Rehearsal: true})
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			w.until("08:05")
			w.order(status.Order{Verb: "renting/release", Name: w.gpus[0].name})
			w.until("08:35")
			w.wantMachines(2, 1)
			rehearsal, class := w.mock.Instances()[0], w.mock.Instances()[1]
			if instanceOffer(rehearsal) != instanceOffer(class) || class.Type != form.Expected().Type || class.Type != cmp.Or(c.want, class.Type) ||
				class.Price > c.price || math.Abs(class.Price-float64(expected.Hour)/1e6) > 0.001 {
				t.Errorf("%s: the form said %s at %v:%s", name, form.Expected().Type, expected, w.describeRows())
			}
		})
	}
}

func TestACheaperReplacementDoesNotLowerTomorrowsForecast(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.rehearseOn(h200)
		w.turnOn(operations.RentingSettings{Volume: "models", MaxPrice: euros(4)})
		w.planClass("09:00", "10:00", 1)
		w.planClass("+09:00", "+09:30", 1)
		w.until("08:40") // Only a failure in its first minutes counts against the type.
		w.killAll()
		w.until("09:30")
		w.wantCondition(condition.LessMemoryThanRehearsed, "retry it after a failure")
		w.until("10:30")
		if slices.ContainsFunc(w.problems(), condition.LessMemoryThanRehearsed.Is) {
			t.Error("the memory warning remains, although tomorrow's class gets the rehearsed GPU")
		}
		forecast := w.leader.controller.UnitPrice()
		w.wantWords(capacity.Hours(w.tables.Operations(), forecast, w.leader.controller.TimeZone()).Words, "1 hour of machine time")
		w.until("+09:00")
		machines := w.tables.Operations().Renting.Machines
		if last := machines[len(machines)-1]; last.Type != h200 || last.Price != forecast {
			t.Errorf("the forecast assumed %v:%s", forecast, w.describeRows())
		}
	})
}

func TestASmallerMachineThatStaysForAClassGetsTheMemoryWarning(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.rehearseOn(h200)
		w.turnOn(operations.RentingSettings{Volume: "models", MaxPrice: euros(4)})
		w.planClass("09:00", "10:00", 1)
		w.planClass("+09:00", "+10:00", 1)
		w.order(status.Order{Verb: "timetable/skip", Step: w.stepAt("08:30")})
		w.order(status.Order{Verb: "renting/rent", Name: "1L40S.20V", Until: at("09:45").UnixMilli()})
		for _, now := range []string{"08:15", "09:15"} {
			w.until(now)
			w.wantCondition(condition.LessMemoryThanRehearsed, "L40S")
		}
	})
}
