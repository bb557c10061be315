package forms

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const micros = 1_000_000

// machineCurrency is the currency of the first machine that has a price, or "".
func (s *session) machineCurrency() string {
	for _, machine := range s.view.Nodes {
		if machine.Currency != "" {
			return machine.Currency
		}
	}
	return ""
}

func firstCurrency(sums status.Sums) string {
	return cmp.Or(slices.Sorted(maps.Keys(sums))...)
}

// moneyText writes an amount exactly, and never with a single decimal place.
func moneyText(n int64) string {
	if n%micros != 0 && n%(micros/10) == 0 {
		return typed.Decimal(n, micros) + "0"
	}
	return typed.Decimal(n, micros)
}

func budgetText(b operations.Budget) string {
	if !b.IsSet() {
		return ""
	}
	return moneyText(b.Amount)
}

// money reads the fields "amount" and "currency" for an order. A currency in the amount itself
// takes precedence, and a blank amount gives "".
func money(in *input, read func(string, typed.Currencies) (typed.Money, error)) string {
	known := typed.Currencies{Default: optional(in, "currency", typed.Currency)}
	return optional(in, "amount", func(text string) (string, error) {
		amount, err := read(text, known)
		return amount.String(), err
	})
}

func (s *session) budget(ctx context.Context) (form, error) {
	plan, err := s.Order(ctx, status.Order{})
	was := plan.Costs.Budget
	values := fields{"amount": budgetText(was), "currency": cmp.Or(was.Currency, s.machineCurrency(), "EUR"), "since": s.date(cmp.Or(was.From, s.view.Now))}
	return form{Values{values, was.IsSet()}, func(in *input) (string, error) {
		o := status.Order{Verb: "cost/budget", Amount: money(in, typed.Amount)}
		if in.edited("since") {
			since, err := typed.Date(in.text["since"], s.zone, s.now)
			in.note(err)
			o.At = since.UnixMilli()
		}
		return s.order(ctx, in, o)
	}}, err
}

func (s *session) rate(ctx context.Context) (form, error) {
	plan, err := s.Order(ctx, status.Order{})
	was := plan.Costs.Display
	from := cmp.Or(was.From, plan.Costs.Budget.Currency, firstCurrency(plan.Costs.Spent), s.machineCurrency(), "EUR")
	values := fields{"from": from, "currency": cmp.Or(was.Currency, "AUD"), "amount": unlessZero(was.Rate, micros)}
	return form{Values{values, was.Rate > 0}, func(in *input) (string, error) {
		return s.order(ctx, in, status.Order{Verb: "cost/rate", Name: required(in, "from", typed.Currency), Amount: money(in, typed.Rate)})
	}}, err
}

func (s *session) price(ctx context.Context) (form, error) {
	i := slices.IndexFunc(s.view.Nodes, func(n status.Node) bool { return string(n.ID) == s.target })
	if i < 0 {
		return form{}, cluster.Errorf(cluster.NotFound, "This machine is no longer in the workshop.")
	}
	was := s.view.Nodes[i]
	values := Values{fields{"amount": "", "currency": cmp.Or(was.Currency, s.machineCurrency(), "EUR")}, was.Currency != ""}
	if values.Stored {
		values.Fields["amount"] = moneyText(was.Price)
	}
	return form{values, func(in *input) (string, error) {
		return s.order(ctx, in, status.Order{Verb: "cost/price", Name: s.target, Amount: money(in, typed.Price)})
	}}, nil
}
