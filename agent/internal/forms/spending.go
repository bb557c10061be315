package forms

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// spendingFields returns the saved values of Budget and GPUs, in the instructor's currency.
func (s *session) spendingFields(plan status.Plan) fields {
	c, values := plan.Costs, rentingFields(plan)
	unit := exchange{From: s.billingCurrency(c)}
	if c.Budget.IsSet() && len(c.Currencies) == 0 {
		unit.From = c.Budget.Currency
	}
	switch {
	case c.Budget.IsSet() && c.Budget.Currency != unit.From && c.Budget.Currency != c.Display.Currency:
		unit.Currency = c.Budget.Currency // It counts nothing until it has a rate.
	case c.Display.From == unit.From:
		unit = exchange(c.Display)
	}
	maps.Copy(values, fields{
		"from": unit.From, "currency": unit.currency(), "rate": unlessZero(unit.Rate, micros), "confirm": "false",
		"budget": unit.budgetText(c.Budget), "since": s.date(cmp.Or(c.Budget.From, s.view.Now)),
		"price": unit.priceText(plan.Renting.MaxPrice.Hour), "rent": strconv.FormatBool(plan.Renting.On),
	})
	return values
}

// readExchange reads the currencies and the rate. After an error, it returns the billing currency alone.
func readExchange(in *input) exchange {
	from, currency := required(in, "from", typed.Currency), optional(in, "currency", typed.Currency)
	if in.err != nil || currency == "" || currency == from {
		if !in.blank("rate") && in.text["rate"] != in.current.Fields["rate"] {
			in.note(cluster.Errorf(cluster.Invalid, "Enter the currency that this exchange rate is for, such as AUD."))
		}
		return exchange{From: cmp.Or(from, in.current.Fields["from"])}
	}
	rate := optional(in, "rate", func(text string) (typed.Money, error) { return typed.Rate(text, typed.Currencies{Default: currency}) })
	if rate.Micros == 0 || rate.Currency != currency {
		in.note(cluster.Errorf(cluster.Invalid, "Enter the value of 1 %s in %s as the exchange rate.", from, currency))
		return exchange{From: from}
	}
	return exchange{From: from, Currency: currency, Rate: rate.Micros}
}

// raisedLimits says which limits would rise together with a change of the exchange rate, or returns "".
func raisedLimits(plan status.Plan, text fields, unit exchange) string {
	if unit.display() == plan.Costs.Display {
		return ""
	}
	var raised []string
	compare := func(what string, was, next int64) {
		if was > 0 && next > was {
			raised = append(raised, fmt.Sprintf("%s from %s to %s", what, status.Money(was, unit.From), status.Money(next, unit.From)))
		}
	}
	if next, err := unit.billedBudget(text["budget"], plan.Costs.Budget); err == nil && plan.Costs.Budget.Currency == unit.From {
		compare("your budget", plan.Costs.Budget.Amount, next)
	}
	if price, err := unit.readPrice(text["price"], plan.Renting.MaxPrice); err == nil && text["rent"] == "true" {
		compare("your highest price", plan.Renting.MaxPrice.Hour, price.Hour)
	}
	return strings.Join(raised, ", and ")
}

func (s *session) spending(ctx context.Context) (form, error) {
	plan, err := s.Planner.Do(ctx, status.Order{})
	return s.spendingForm(ctx, plan), err
}

func (s *session) spendingForm(ctx context.Context, plan status.Plan) form {
	return form{Values{s.spendingFields(plan), true}, func(in *input) (string, error) {
		unit := readExchange(in)
		if billed := plan.Costs.Currencies; len(billed) > 0 && !slices.Contains(billed, unit.From) {
			in.note(cluster.Errorf(cluster.Invalid, "Your machines are billed in %s, not %s.", billed[0], unit.From))
		}
		o := s.budgetOrder(in, plan.Costs, unit)
		confirmed := required(in, "confirm", checkbox)
		if raised := raisedLimits(plan, in.text, unit); raised != "" && !confirmed {
			in.note(cluster.Errorf(cluster.Conflict, "At this exchange rate, saving raises %s. Confirm that, or enter a lower amount.", raised))
		}
		// A change of only the budget must also work while Verda is unreachable.
		gpuFields := withGPUFields(fields{"rent": ""})
		delete(gpuFields, "price") // Its text follows the rate, so its value is compared instead.
		onlyMoney := in.edited("budget", "since", "currency", "rate") && !in.edited(slices.Collect(maps.Keys(gpuFields))...)
		if required(in, "rent", checkbox) {
			if in.blank("budget") {
				in.note(cluster.Errorf(cluster.Invalid, "Renting requires a budget."))
			}
			if next := s.readRenting(in, plan.Renting, unit); !onlyMoney || next.MaxPrice != plan.Renting.MaxPrice {
				o.Verb, o.Name, o.Renting, o.Brief = "renting/on", "", &next, true
			}
		}
		words, err := s.order(ctx, in, o)
		if err == nil && o.Rate == "" && in.edited("from", "currency", "rate") {
			rate := status.Order{Verb: "cost/rate", Name: unit.From}
			if unit.Rate > 0 {
				rate.Amount = typed.Money{Micros: unit.Rate, Currency: unit.Currency}.String()
			}
			_, err = s.order(ctx, in, rate)
			if o.Renting == nil {
				words = "" // They give the previous rate.
			}
		}
		return cmp.Or(words, "Saved."), err
	}}
}

// budgetOrder returns the zero value, which changes nothing, if the budget stays as it is.
func (s *session) budgetOrder(in *input, c status.Costs, unit exchange) (o status.Order) {
	if in.blank("budget") && !c.Budget.IsSet() || c.Budget.Currency == unit.From && !in.edited("budget", "since", "currency", "rate") {
		return o
	}
	o.Verb, o.Name = "cost/budget", unit.From
	if in.blank("budget") {
		return o
	}
	amount, err := unit.readBudget(in.text["budget"], c.Budget)
	in.note(err)
	_, err = unit.billed(amount)
	in.note(err)
	o.Amount = amount.String()
	if amount.Currency == unit.Currency {
		o.Rate = in.text["rate"]
	}
	if in.edited("since") || !c.Budget.IsSet() {
		since, err := typed.Date(in.text["since"], s.zone, s.now)
		in.note(err)
		o.At = since.UnixMilli()
	}
	return o
}

// previewSpending converts the amounts that haven't been edited at the edited rate, and adds advice.
func (s *session) previewSpending(ctx context.Context, plan status.Plan, saved, edits fields) (RentingPreview, error) {
	in := &input{text: maps.Clone(saved), current: Values{Fields: saved}}
	if amount, err := typed.Total(edits["budget"], typed.Currencies{}); err == nil && saved["currency"] == saved["from"] {
		in.text["currency"] = amount.Currency // as in "300 AUD"
	}
	maps.Copy(in.text, edits)
	unit := readExchange(in)
	saved["budget"], saved["price"] = unit.budgetText(plan.Costs.Budget), unit.priceText(plan.Renting.MaxPrice.Hour)
	p, err := s.advise(ctx, plan, saved, edits, unit)
	if err != nil {
		return p, err
	}
	maps.Copy(in.text, p.Fields)
	p.Fields["currency"], p.Currency, p.Display = in.text["currency"], unit.currency(), unit.display()
	if in.err != nil {
		p.warn("rate", cluster.MessageOf(typed.Sentence(in.err)))
		return p, nil
	}
	p.Raises = raisedLimits(plan, in.text, unit)
	p.questionRate()
	switch billed, err := unit.billedBudget(in.text["budget"], plan.Costs.Budget); {
	case in.blank("budget"):
	case err != nil:
		p.warn("budget", cluster.MessageOf(typed.Sentence(err)))
	default:
		p.Budget = status.Sums{unit.From: billed}
		if billed <= plan.Costs.Used && !in.edited("since") {
			p.warn("budget", "You have already spent this much, so paid machines won't accept jobs.")
		}
	}
	if in.text["since"] > s.date(s.view.Now) {
		p.warn("budget", "The budget starts on a later date, so it doesn't limit what you spend until then.")
	}
	return p, nil
}
