package forms

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestSpendingKeepsWhatWasNotEditedAndAsksBeforeARateRaisesIt(t *testing.T) {
	for _, c := range []struct {
		edits fields
		want  string // the orders, or a part of the refusal
	}{
		{fields{}, "[renting/on  2300000]"},
		{fields{"max": "2"}, "[renting/on  2300000]"},
		{fields{"budget": "400"}, "[cost/budget 400 AUD]"},
		{fields{"budget": "400 EUR"}, "[cost/budget 400 EUR]"},
		{fields{"price": "3.30"}, "[renting/on  2000000]"},
		{fields{"price": "3.30 EUR"}, "[renting/on  3300000]"},
		{fields{"rate": "2", "price": "4.60"}, "[cost/budget 330 AUD]"},
		{fields{"rate": "1.5"}, "your budget from 200.00 EUR to 220.00 EUR, and your highest price from 2.30 EUR to 2.53 EUR"},
		{fields{"rate": "1.5", "price": "3.45", "budget": "300"}, "[cost/budget 300 AUD]"},
		{fields{"rate": "1.5", "price": "3.45", "confirm": "true"}, "[cost/budget 330 AUD]"},
		{fields{"currency": "EUR"}, "your budget from 200.00 EUR to 330.00 EUR"},
		{fields{"currency": "EUR", "budget": "200", "price": "2.30"}, "[cost/budget 200 EUR][cost/rate ]"},
		{fields{"currency": "EUR", "rate": "2"}, "Enter the currency"},
		{fields{"rate": ""}, "Enter the value of 1 EUR in AUD"},
		{fields{"budget": "5 NZD"}, "no exchange rate for NZD"},
		{fields{"budget": ""}, "Renting requires a budget"},
		{fields{"from": "USD"}, "billed in EUR"},
	} {
		s := beforeRenting(t, operations.RentingSettings{On: true, MaxMachines: 1, MaxPrice: jobs.Price{Hour: 2_300_000, Currency: "EUR"}})
		read, got := s.Order, ""
		s.Order = func(ctx context.Context, o status.Order) (status.Plan, error) {
			if o.Renting != nil {
				got += fmt.Sprint([]any{o.Verb, o.Amount, o.Renting.MaxPrice.Hour})
			} else if o.Verb != "" {
				got += fmt.Sprint([]any{o.Verb, o.Amount})
			}
			plan, err := read(ctx, status.Order{})
			plan.Costs = status.Costs{
				Currencies: []string{"EUR"}, Display: operations.DisplayRate{From: "EUR", Currency: "AUD", Rate: 1_650_000},
				Budget: operations.Budget{Amount: 200 * micros, Currency: "EUR", EnteredAmount: 330 * micros, EnteredCurrency: "AUD"},
			}
			return plan, err
		}
		_, err := s.Save(t.Context(), request("spending", c.edits))
		if err == nil && got != c.want || err != nil && (got != "" || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%v: got %s, %v, want %s", c.edits, got, err, c.want)
		}
	}
}

func TestATypedPriceIsShownAgainAtAnyRate(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		unit := exchange{From: "EUR", Currency: "AUD", Rate: micros/2 + random.Int64N(micros<<random.IntN(9))}
		text := moneyText((1 + random.Int64N(100_000)) * cent)
		if price, err := unit.readPrice(text, jobs.Price{}); err != nil || unit.priceText(price.Hour) != text {
			t.Fatalf("%+v: %s became %s, %v", unit, text, unit.priceText(price.Hour), err)
		}
	}
}
