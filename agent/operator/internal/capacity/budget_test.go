package capacity_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestRentingTakesABudgetInAnotherCurrency(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		settings := &operations.RentingSettings{MaxMachines: 1, Types: []string{h200}}
		for _, step := range []struct{ amount, rate, entered, counted string }{
			{"300 AUD", "1.5", "300.00 AUD", "200.00 EUR"},
			{"", "", "300.00 AUD", "200.00 EUR"},
			{"", "2", "300.00 AUD", "150.00 EUR"},
			{"", "1", "300.00 AUD", "150.00 EUR"},
			{"", "2", "300.00 AUD", "150.00 EUR"},
			{"100 AUD", "", "100.00 AUD", "50.00 EUR"},
			{"80 EUR", "", "80.00 EUR", "80.00 EUR"},
		} {
			words := w.order(status.Order{Verb: "renting/on", Renting: settings, Amount: step.amount, Rate: step.rate})
			if !strings.Contains(words, "a budget of "+step.counted) || !strings.Contains(words, step.entered) {
				w.t.Errorf("%+v: the confirmation is %q", step, words)
			}
			if b := w.plan().Costs.Budget; status.Money(b.Entered()) != step.entered || status.Money(b.Amount, b.Currency) != step.counted {
				w.t.Errorf("%+v: got %+v", step, b)
			}
		}
	})
}

func TestRentingConfirmationQuestionsAnInvertedRateAndMentionsTheQuota(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		settings := &operations.RentingSettings{MaxMachines: 3, Types: []string{h200}}
		words := w.order(status.Order{Verb: "renting/on", Renting: settings, Amount: "300 AUD", Rate: "0.6"})
		for _, want := range []string{"a budget of 500.00 EUR (300.00 AUD).", "you may mean 1.67.", "quota allows 3 machines"} {
			if !strings.Contains(words, want) {
				w.t.Errorf("%q is not in %q", want, words)
			}
		}
		w.order(status.Order{Verb: "cost/rate", Amount: "1.65 AUD"})
		words = w.order(status.Order{Verb: "renting/on", Renting: settings, Amount: "100 EUR"})
		if !strings.Contains(words, "a budget of 100.00 EUR (165.00 AUD).") || strings.Contains(words, "you may mean") || strings.Contains(words, "quota") {
			w.t.Errorf("got %q", words)
		}
	})
}

func TestBilledItemsSayWhetherTheWorkshopDeletesThem(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddForeign("forgotten", h200, 0)
		w.mock.AddSharedVolume("models", "FIN-02", 200)
		w.order(status.Order{Verb: "renting/on", Renting: &operations.RentingSettings{MaxMachines: 1, Types: []string{h200}}, Amount: "100 EUR"})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("08:15")
		billed, rented := w.plan().Costs.Billed, w.plan().Renting.Machines[0].Name
		for _, want := range []status.Billed{
			{Name: "forgotten", Kind: status.BilledMachine},
			{Name: "models", Kind: status.BilledVolume},
			{Name: rented, Kind: status.BilledMachine, Automatic: true},
			{Name: rented + "-os", Kind: status.BilledVolume, Automatic: true},
		} {
			if !slices.ContainsFunc(billed, func(b status.Billed) bool {
				return b.Name == want.Name && b.Kind == want.Kind && b.Automatic == want.Automatic && b.Price.Hour > 0
			}) {
				w.t.Errorf("%+v is not in %+v", want, billed)
			}
		}
	})
}

func TestAShortRentalIsNotExpectedToSpendTheBudget(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.order(status.Order{Verb: "renting/on", Renting: &operations.RentingSettings{MaxMachines: 1, Types: []string{h200}}, Amount: "100 EUR"})
		w.order(status.Order{Verb: "renting/rent"})
		w.until("08:15")
		if c := w.plan().Costs; c.Hour["EUR"] == 0 || c.RunsOut != 0 {
			w.t.Errorf("at %s per hour, the budget runs out at %d", c.Hour, c.RunsOut)
		}
		w.wantWords(w.order(status.Order{Verb: "renting/release", Name: "GPU 1"}), "then be deleted")
	})
}
