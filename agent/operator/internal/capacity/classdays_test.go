package capacity_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// estimate returns the answer to a dry run of an order, which must commit nothing.
func (w *workshop) estimate(o status.Order) *status.TimetableEstimate {
	w.t.Helper()
	o.DryRun = true
	before := w.index
	w.order(o)
	var p status.Plan
	w.leader.money.Show(&p, o)
	if p.TimetableEstimate == nil || w.index != before {
		w.t.Fatalf("got the estimate %+v after %d changes", p.TimetableEstimate, w.index-before)
	}
	return p.TimetableEstimate
}

func TestTheEstimateForClassDaysIsTheForecastAfterAddingThem(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		days := status.Order{Verb: status.VerbAddDays, N: 3}
		for i := range 9 {
			days.Days = append(days.Days, status.ClassHours{At: at("09:00").AddDate(0, 0, i+2).UnixMilli(), Until: at("13:00").AddDate(0, 0, i+2).UnixMilli()})
		}
		if e := w.estimate(days); e.Forecast != nil || e.BudgetLeft != nil || e.Maximum != 0 {
			t.Errorf("without renting or a price: got %+v", e)
		}

		w.turnOn(operations.RentingSettings{Types: []string{h200}, Location: "FIN-01", MaxMachines: 2})
		w.setBudget(250)
		w.planClassAfter(1, "09:00", "13:00", 1)
		const machineDay = (4.5 + overrun) * (3 + osVolume) // EUR
		e := w.estimate(days)
		for name, c := range map[string]struct {
			got  int64
			want float64
		}{
			"added":       {e.Added["EUR"], 18 * machineDay},
			"forecast":    {e.Forecast["EUR"], 19 * machineDay},
			"budget left": {*e.BudgetLeft, 250 - 19*machineDay},
		} {
			if math.Abs(float64(c.got)/1e6-c.want) > 0.01 {
				t.Errorf("%s: got %s, want %.2f", name, status.Money(c.got, "EUR"), c.want)
			}
		}
		if e.Summary != "9 class days from Mon 3 Jan to Tue 11 Jan" || e.Maximum != 2 {
			t.Errorf("got %+v", e)
		}

		w.wantWords(w.order(days), "Added 9 class days", "You planned 3 machines, but the renting maximum is 2.")
		p := w.plan()
		if got := p.Costs.Forecast["EUR"]; got != e.Forecast["EUR"] {
			t.Errorf("the forecast is %d, but the estimate was %d", got, e.Forecast["EUR"])
		}
		if len(p.Days) != 10 || p.Days[0].Maximum != 0 || p.Days[1].Maximum != 2 {
			t.Errorf("got the days %+v, want ten, with the maximum on all but the first", p.Days)
		}
	})
}

func TestARunningRehearsalIsNotCountedAsTheCostOfNewDays(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{h200}, Location: "FIN-01"})
		day := status.Order{Verb: status.VerbAddDays, N: 1, Days: []status.ClassHours{{At: at("+09:00").UnixMilli(), Until: at("+13:00").UnixMilli()}}}
		alone := w.estimate(day)
		if _, err := w.leader.controller.Rent(w.t.Context(), orders.Rent{Rehearsal: true}); err != nil {
			t.Fatal(err)
		}
		w.until("08:10")
		during := w.estimate(day)
		if math.Abs(float64(during.Added["EUR"]-alone.Added["EUR"]))/1e6 > 0.02 || during.Forecast["EUR"] <= alone.Forecast["EUR"] {
			t.Errorf("got %+v during a rehearsal, and %+v before it", during, alone)
		}
		w.wantWords(strings.Join(during.Notes, " "), "until their time limit")
	})
}

func TestThePaymentIsOneNoteThatMentionsHerOwnGPU(t *testing.T) {
	inPlannedCourse(t, plainCohort(), 60, func(d *instructor) {
		d.mock.SetBalance(30)
		d.mock.AddForeign("her-test", h100, 0)
		d.pass(6)
		day := d.plan().Days[0]
		e := d.workshop.estimate(status.Order{Verb: status.VerbMoveDay, Name: day.Key, Until: day.Until + 60_000})
		const own = "You are also paying for her-test"
		if !slices.Contains(e.Notes, e.Costs.Course.Payment) || !strings.Contains(e.Costs.Course.Payment, own) || strings.Count(strings.Join(e.Notes, " "), own) != 1 {
			t.Errorf("got %q beside %q", e.Notes, e.Costs.Course.Payment)
		}
	})
}
