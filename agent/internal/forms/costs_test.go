package forms

import (
	"context"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// withCosts returns a service whose machines are billed in euros, and the last order that it was sent.
func withCosts(b operations.Budget, rate operations.DisplayRate) (*fixture, *status.Order) {
	s, _ := workshop()
	var last status.Order
	s.Order = func(_ context.Context, o status.Order) (status.Plan, error) {
		last = o
		renting := status.Renting{RentingSettings: rented, Balance: status.Sums{"EUR": 1}}
		return status.Plan{Costs: status.Costs{Budget: b, Display: rate, Currencies: []string{"EUR"}}, Renting: renting}, nil
	}
	return s, &last
}

func TestDialogsReopenInTheBudgetsCurrency(t *testing.T) {
	b := operations.Budget{Amount: 121_212, Currency: "EUR", From: at(-50), EnteredAmount: 200_000, EnteredCurrency: "AUD"}
	s, last := withCosts(b, operations.DisplayRate{From: "EUR", Currency: "AUD", Rate: 1_650_000})
	for form, amount := range map[string]string{"budget": "amount", "renting": "budget"} {
		if got, err := s.Open(t.Context(), request(form, nil)); err != nil || got.Fields[amount] != "0.20" || got.Fields["rate"] != "1.65" {
			t.Errorf("%s opens with %v, %v", form, got.Fields, err)
		}
		if _, err := s.Save(t.Context(), request(form, fields{amount: "300"})); err != nil || last.Amount != "300 AUD" {
			t.Errorf("%s sent %+v, %v", form, last, err)
		}
		if _, err := s.Save(t.Context(), request(form, fields{"rate": "1,7"})); err != nil || last.Amount != "0.2 AUD" || last.Rate != "1,7" {
			t.Errorf("%s sent %+v, %v", form, last, err)
		}
		if _, err := s.Save(t.Context(), request(form, fields{"rate": "1.2"})); err == nil || last.Verb != "" {
			t.Errorf("%s let a rate raise the budget: %+v", form, last)
		}
		if _, err := s.Save(t.Context(), request(form, fields{"rate": "1.2", amount: "0.20 AUD"})); err != nil {
			t.Errorf("%s refused the confirmation: %v", form, err)
		}
		if _, err := s.Save(t.Context(), request(form, fields{amount: "300 NZD"})); err != nil || last.Rate != "" {
			t.Errorf("%s applied the rate of AUD to NZD: %+v, %v", form, last, err)
		}
	}
}

func TestDialogsOfABudgetThatCountsNothing(t *testing.T) {
	s, last := withCosts(operations.Budget{Amount: 300e6, Currency: "AUD", From: at(-50)}, operations.DisplayRate{})
	if got, err := s.Open(t.Context(), request("rate", nil)); err != nil || got.Fields["from"] != "EUR" || got.Fields["currency"] != "AUD" {
		t.Errorf("the rate dialog opens with %v, %v", got.Fields, err)
	}
	if _, err := s.Save(t.Context(), request("budget", nil)); err != nil || last.Amount != "300 AUD" || last.Name != "EUR" || last.At != 0 {
		t.Errorf("saving it unchanged sent %+v, %v", last, err)
	}
}
