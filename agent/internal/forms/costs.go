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
	amount, _ := b.Entered()
	return moneyText(amount)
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

// billingCurrency is the best guess at the currency that machines are billed in.
func (s *session) billingCurrency(c status.Costs) string {
	for _, stored := range []string{c.Budget.Currency, c.Display.From} {
		if slices.Contains(c.Currencies, stored) {
			return stored
		}
	}
	if c.Budget.EnteredCurrency != "" {
		return cmp.Or(slices.Concat(c.Currencies, []string{c.Budget.Currency})...)
	}
	return cmp.Or(slices.Concat(c.Currencies, []string{c.Display.From, s.machineCurrency(), "EUR"})...)
}

// budgetRate is the stored exchange rate, unless it is for another currency than the budget's.
func budgetRate(c status.Costs, billing, entered string) string {
	if c.Display.From != billing || c.Display.Currency != entered {
		return ""
	}
	return unlessZero(c.Display.Rate, micros)
}

// editedRate reads the field "rate". An unedited one isn't sent, so that it can't be applied to
// another currency.
func editedRate(in *input) string {
	if in.text["rate"] == in.current.Fields["rate"] {
		return ""
	}
	return optional(in, "rate", func(text string) (string, error) {
		_, err := typed.Rate(text, typed.Currencies{Default: "USD"}) // the leader knows the currency
		return text, err
	})
}

// refuseRaiseByRate keeps an edit of only the rate from raising what may be spent.
func refuseRaiseByRate(in *input, amountField string, b operations.Budget) {
	rate, err := typed.Rate(editedRate(in), typed.Currencies{Default: b.EnteredCurrency})
	if err == nil && in.text[amountField] == in.current.Fields[amountField] && float64(b.EnteredAmount)*micros > float64(b.Amount+1)*float64(rate.Micros) {
		in.note(cluster.Errorf(cluster.Conflict, "This rate would raise your budget above %s. To confirm that, enter the amount as %s.", status.Money(b.Amount, b.Currency), status.Money(b.Entered())))
	}
}

func (s *session) budget(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	c := plan.Costs
	was, billing := c.Budget, s.billingCurrency(c)
	_, currency := was.Entered()
	currency = cmp.Or(currency, c.Display.Currency, billing)
	if was.IsSet() && len(c.Currencies) == 0 { // nothing suggests that it should be counted in another
		billing = was.Currency
	}
	values := fields{"amount": budgetText(was), "currency": currency, "from": billing, "rate": budgetRate(c, billing, currency), "since": s.date(cmp.Or(was.From, s.view.Now))}
	// A budget that counts nothing is only a suggestion, so that saving it unchanged converts it.
	return form{Values{values, was.IsSet() && was.Currency == billing}, func(in *input) (string, error) {
		o := status.Order{Verb: "cost/budget", Amount: money(in, typed.Amount), Name: required(in, "from", typed.Currency), Rate: editedRate(in)}
		refuseRaiseByRate(in, "amount", was)
		if in.text["since"] != values["since"] || !was.IsSet() {
			since, err := typed.Date(in.text["since"], s.zone, s.now)
			in.note(err)
			o.At = since.UnixMilli()
		}
		return s.order(ctx, in, o)
	}}, err
}

func (s *session) rate(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	was := plan.Costs.Display
	from := cmp.Or(was.From, s.billingCurrency(plan.Costs))
	_, entered := plan.Costs.Budget.Entered()
	others := slices.DeleteFunc([]string{was.Currency, entered, "AUD", "EUR"}, func(currency string) bool { return currency == from })
	values := fields{"from": from, "currency": cmp.Or(others...), "amount": unlessZero(was.Rate, micros)}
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
