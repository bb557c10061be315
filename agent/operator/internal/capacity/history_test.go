package capacity_test

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func permutations(items []string) (out [][]string) {
	if len(items) == 0 {
		return [][]string{nil}
	}
	for _, rest := range permutations(items[1:]) {
		for i := range len(rest) + 1 {
			out = append(out, append(append(rest[:i:i], items[0]), rest[i:]...))
		}
	}
	return out
}

// Two instances have run for ten hours at 3 EUR, and only one of them joins.
func TestEarlierCostsAreShownInEveryOrderOfSetUp(t *testing.T) {
	for _, ownPrice := range []int64{0, 3e6} {
		for _, order := range permutations([]string{"budget", "credentials", "join"}) {
			inWorkshop(t, func(w *workshop) {
				w.mock.AddForeign("joined", h200, 10*time.Hour)
				w.mock.AddForeign("never-joined", h200, 10*time.Hour)
				client := w.leader.controller.Verda
				w.leader.controller.Verda = nil
				for _, action := range order {
					switch action {
					case "budget":
						w.order(status.Order{Verb: "cost/budget", Amount: "500 EUR"})
					case "credentials":
						w.leader.controller.Verda = client
					case "join":
						w.connect("joined", ownPrice)
					}
					w.tick(step)
				}
				w.leader.dead = true
				w.until("08:04")
				if c := w.plan().Costs; c.Spent["EUR"] < 60e6 || math.Abs(w.costError()) > 0.002 {
					w.t.Errorf("%s, own price %d: costs are %s, and the bill is %.2f", strings.Join(order, ", "), ownPrice, c.Spent, w.mock.Bill().Total())
				}
			})
		}
	}
}

func TestEarlierCostsCountOnlyInABudgetWithANewStartDate(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.order(status.Order{Verb: "cost/budget", Amount: "10 EUR"})
		w.mock.AddForeign("other", h200, 10*time.Hour)
		w.until("08:02")
		w.order(status.Order{Verb: "cost/budget", Amount: "20 EUR"})
		if c := w.plan().Costs; c.Used > 1e6 || c.Spent["EUR"] < 30e6 {
			w.t.Errorf("after raising the budget, %d of it is used and costs are %s", c.Used, c.Spent)
		}
		w.order(status.Order{Verb: "cost/budget", Amount: "20 EUR", At: at("04:00").UnixMilli()})
		if used := w.plan().Costs.Used; used < 12e6 || used > 12.5e6 {
			w.t.Errorf("%s is used in four hours at 3 EUR", status.Money(used, "EUR"))
		}
	})
}

func TestEarlierCostsWaitUntilNoOlderServerCanLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkshop(t, 1, 9) // the last data format whose servers count exempt costs
		w.order(status.Order{Verb: "cost/budget", Amount: "10 EUR"})
		w.mock.AddForeign("other", h200, 10*time.Hour)
		w.until("08:02")
		if spent := w.plan().Costs.Spent; spent["EUR"] > 1e6 {
			t.Errorf("an older server would count %s", spent)
		}
		w.commit(&state.SetLevel{Level: state.Level})
		w.until("08:04")
		if c := w.plan().Costs; c.Used > 1e6 || math.Abs(w.costError()) > 0.002 {
			t.Errorf("after the upgrade: %+v", c)
		}
	})
}
