package capacity_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestRentedPeriods(t *testing.T) {
	for steps, want := range map[string]string{
		"08:30 warm-up 3, 09:00 free, 17:00 end":                                  "08:30-17:00 x3",
		"09:00 free, 17:00 end":                                                   "",
		"18:00 hands-off, +08:30 warm-up 2, +17:00 end":                           "08:30-17:00 x2",
		"08:30 warm-up 1, 13:00 warm-up 4, 17:00 end":                             "08:30-13:00 x1, 13:00-17:00 x4",
		"08:30 warm-up 1, 13:00 skipped-warm-up 4, 17:00 end":                     "08:30-17:00 x1",
		"08:30 skipped-warm-up 1, 09:00 free, 17:00 end":                          "",
		"08:30 warm-up 1, 17:00 skipped-end, +12:00 end":                          "08:30-17:00 x1",
		"12:30 warm-up 3, 16:50 wind-down, +08:30 warm-up 3, +12:00 end":          "12:30-17:00 x3, 08:30-12:00 x3",
		"12:30 warm-up 3, +08:30 skipped-warm-up 3, +11:50 wind-down, +12:00 end": "",
		"08:30 warm-up 1, +09:00 end":                                             "",
		"21:30 warm-up 1, +05:00 end":                                             "21:30-05:00 x1",
	} {
		var table operations.Timetable
		for step := range strings.SplitSeq(steps, ", ") {
			fields := append(strings.Fields(step), "0")
			do, skipped := strings.CutPrefix(fields[1], "skipped-")
			table.Steps = append(table.Steps, operations.Step{At: at(fields[0]).UnixMilli(), Do: do, Skipped: skipped, N: int64(fields[2][0] - '0')})
		}
		var got []string
		for _, p := range capacity.RentedPeriods(table) {
			got = append(got, fmt.Sprintf("%s-%s x%d", time.UnixMilli(p.From).UTC().Format("15:04"), time.UnixMilli(p.Until).UTC().Format("15:04"), p.Machines))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", steps, got, want)
		}
	}
}

func (w *workshop) wantWords(got string, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			w.t.Errorf("%q lacks %q", got, part)
		}
	}
}

func (w *workshop) stepAt(clock string) int64 {
	steps := w.tables.Operations().Timetable.Steps
	return steps[slices.IndexFunc(steps, func(s operations.Step) bool { return s.At == at(clock).UnixMilli() })].ID
}

func TestEveningStepRentsNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("09:00", "10:00", 3)
		w.planClass("+09:00", "+17:00", 3)
		words := w.order(status.Order{Verb: "timetable/add", At: at("18:00").UnixMilli(), Name: "hands-off"})
		w.wantWords(words, "no change to the rented hours", "30 hours of machine time")
		w.until("+08:29")
		w.wantMachines(3, 0)
		if w.leader.clock.Needed() || w.leader.controller.Wake() != 0 {
			w.t.Error("other machines are kept on or woken before the warm-up")
		}
		w.until("+08:35")
		w.wantMachines(6, 3)
	})
}

func TestLaterWarmUpChangesTheCountFromItsOwnTime(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{MaxMachines: 4, Types: []string{h200}})
		w.planClass("09:00", "12:00", 1)
		w.order(status.Order{Verb: "timetable/add", At: at("10:00").UnixMilli(), Name: operations.WarmUp, N: 4})
		w.order(status.Order{Verb: "timetable/add", At: at("11:00").UnixMilli(), Name: operations.WarmUp, N: 2})
		shown := float64(w.plan().RentedHours.Cost["EUR"]) / 1e6
		w.until("09:59")
		w.wantMachines(1, 1)
		for range 100 { // a queue that would keep all four busy
			w.submit()
		}
		w.until("10:59")
		w.wantMachines(4, 4)
		w.until("11:07")
		w.wantMachines(4, 2)
		w.until("12:10")
		w.wantNothingLeft()
		if billed := w.mock.Bill().Total(); math.Abs(billed/shown-1) > 0.06 {
			w.t.Errorf("%.2f EUR was shown, and %.2f billed", shown, billed)
		}
	})
}

func TestRemovedEndDoesNotRentAllNight(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("13:00", "17:00", 3)
		w.planClass("+09:00", "+12:00", 3)
		w.until("16:00")
		words := w.order(status.Order{Verb: "timetable/remove", Step: w.stepAt("17:00")})
		w.wantWords(words, "has no end of class, so its machines are only kept until")
		w.until("16:59")
		w.wantMachines(3, 3)
		w.until("17:05")
		w.wantMachines(3, 0)
		w.until("+08:25")
		w.wantMachines(3, 0)
	})
}

func TestTimetableChangesShowTheRentedHoursAndTheirCost(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		day := status.Order{Verb: "timetable/day", At: at("09:00").UnixMilli(), Until: at("17:00").UnixMilli(), N: 5}
		w.wantWords(w.order(day), "5 machines from", "42.5 hours of machine time", "Renting is off")
		w.turnOn(operations.RentingSettings{Types: []string{h200}, Location: "FIN-01"})
		move := status.Order{Verb: "timetable/move", Step: w.stepAt("17:00"), At: at("18:00").UnixMilli()}
		w.wantWords(w.order(move), "3 machines from", "28.5 hours of machine time, costing about 85.50 EUR")
		w.order(status.Order{Verb: "cost/rate", Amount: "2 AUD"})
		w.order(status.Order{Verb: "cost/budget", Amount: "50 EUR"})
		w.wantWords(w.order(status.Order{Verb: "timetable/skip", Step: w.stepAt("09:00")}), "no change", "about 171.00 AUD", "more than the 100.00 AUD left")
		w.wantWords(w.order(status.Order{Verb: "timetable/skip", Step: w.stepAt("08:30")}), "rents no machines")
	})
}

func TestClassWithoutAWarmUpRentsNothingButKeepsOwnMachinesOn(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("09:00", "12:00", 2)
		w.order(status.Order{Verb: "timetable/skip", Step: w.stepAt("08:30")})
		w.until("09:30")
		w.wantMachines(0, 0)
		if !w.leader.clock.Needed() || len(w.leader.clock.Concerns()) != 0 {
			w.t.Errorf("idle machines may shut down, or there is a warning: %+v", w.leader.clock.Concerns())
		}
		w.submit()
		w.until("09:35")
		w.wantMachines(1, 1)
	})
}
