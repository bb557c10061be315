package day

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// A budget is counted in a currency that the workshop is billed in. One that was entered in another
// currency keeps that amount too, and is converted again if a new exchange rate makes it worth less.

// SetBudget replaces the budget, or removes it if the order has no amount.
func (d *Money) SetBudget(ctx context.Context, o orders.Budget) (string, error) {
	table := d.Operations()
	ledger, midnight := table.Ledger, zoneOfDays(d.World, o.Zone).StartOfDay(cluster.Now(), 0).UnixMilli()
	if o.Amount == "" {
		if table.Renting.Settings.On && ledger.Budget.IsSet() {
			return "", cluster.Errorf(cluster.Conflict, "Renting requires a budget in %s. To remove it, turn renting off first.", ledger.Budget.Currency)
		}
		return "Budget removed.", d.Commit(ctx, &operations.SetBudget{})
	}
	amount, err := typed.Amount(o.Amount, world.BudgetCurrencies(ledger))
	if err != nil {
		return "", err
	}
	billed, err := d.budgetCurrencies(table, o)
	if err != nil {
		return "", err
	}
	rate, err := rateForBudget(o, ledger.Display, amount.Currency, billed)
	if err != nil {
		return "", err
	}
	b := operations.Budget{Amount: amount.Micros, Currency: amount.Currency, From: cmp.Or(o.From, ledger.Budget.From, midnight), Zero: amount.Micros == 0}
	switch {
	case rate.Rate > 0:
		b = converted(b, rate)
	case len(billed) == 0 || slices.Contains(billed, amount.Currency):
	case b.Zero: // needs no rate, and stopping the bill must not be refused
		b = converted(b, operations.DisplayRate{From: billed[0], Rate: 1})
	default:
		return "", rateNeeded(table.Renting.Settings.On || o.FromVerda, billed[0], amount.Currency)
	}
	if o.OnlyRate && b.Currency == ledger.Budget.Currency {
		b.Amount = min(b.Amount, ledger.Budget.Amount)
	}
	if rate.Rate > 0 && rate != ledger.Display {
		if err := d.commitRate(ctx, rate); err != nil {
			return "", err
		}
	}
	if b.Zero {
		return "Budget set to zero. Paid machines will stop accepting jobs and finish their current ones. No new machines will be rented.", d.commitBudget(ctx, b)
	}
	ledger.Budget = b
	words := fmt.Sprintf("Budget set to %s (%s spent so far).", status.Money(amount.Micros, amount.Currency), status.Money(b.AsEntered(ledger.Used())))
	if rate.Rate > 0 {
		words += fmt.Sprintf(" That is %s at %s.", status.Money(b.Amount, b.Currency), describeRate(rate)) + questionRate(rate)
	} else if len(billed) == 0 {
		words += fmt.Sprintf(" Only machines with a price in %s will be counted.", b.Currency)
	} else if shown := ledger.Display; shown.Rate > 0 && shown.From == b.Currency {
		words += fmt.Sprintf(" That is %s at %s.", status.Money(world.Convert(b.Amount, shown), shown.Currency), describeRate(shown)) + questionRate(shown)
	}
	return words, d.commitBudget(ctx, b)
}

// budgetCurrencies returns the currencies in which the order's budget may be counted, the usual one
// first. It is empty if nothing is known yet.
func (d *Money) budgetCurrencies(t operations.Table, o orders.Budget) ([]string, error) {
	billed := d.billingCurrencies(t, d.bills())
	if o.Currency == "" {
		return billed, nil
	}
	chosen, err := typed.Currency(o.Currency)
	if err == nil && !o.FromVerda && len(billed) > 0 && !slices.Contains(billed, chosen) {
		err = cluster.Errorf(cluster.Invalid, "Your machines are billed in %s, not %s.", billed[0], chosen)
	}
	return []string{chosen}, err
}

// rateForBudget returns the order's rate or the stored one, or zero if neither converts a billing currency.
func rateForBudget(o orders.Budget, stored operations.DisplayRate, entered string, billed []string) (none operations.DisplayRate, _ error) {
	if o.Rate == "" {
		if stored.Currency == entered && (len(billed) == 0 || slices.Contains(billed, stored.From)) {
			return stored, nil
		}
		return none, nil
	}
	rate, err := typed.Rate(o.Rate, typed.Currencies{Default: entered})
	from := cmp.Or(slices.Concat(billed, []string{stored.From, "EUR"})...)
	switch {
	case err != nil:
		return none, err
	case entered == from:
		return none, cluster.Errorf(cluster.Invalid, "A budget in %s needs no exchange rate, because that is the billing currency.", entered)
	case rate.Micros == 0 || rate.Currency != entered:
		return none, cluster.Errorf(cluster.Invalid, "Enter the exchange rate as the value of 1 %s in %s.", from, entered)
	}
	return operations.DisplayRate{From: from, Currency: entered, Rate: rate.Micros}, nil
}

func rateNeeded(renting bool, billed, entered string) error {
	why := fmt.Sprintf("Your machines are billed in %s, so a budget in %s needs an exchange rate.", billed, entered)
	if renting {
		why = fmt.Sprintf("Renting requires a budget in %s, the currency of your Verda account, or an exchange rate.", billed)
	}
	err := cluster.Errorf(cluster.Invalid, "%s Enter the value of 1 %s in %s %s", why, billed, entered, status.RateNeeded)
	err.Missing = status.MissingRate
	return err
}

// converted returns a budget with its entered amount converted to the rate's billing currency.
func converted(b operations.Budget, rate operations.DisplayRate) operations.Budget {
	b.EnteredAmount, b.EnteredCurrency = b.Entered()
	b.Amount, b.Currency = 0, rate.From
	if !b.Zero {
		b.Amount = max(1, int64(math.Round(float64(b.EnteredAmount)/float64(rate.Rate)*1e6)))
	}
	return b
}

// storedBudget returns the budget with its entered amount. Releases before data format 13 kept only
// the converted amount, which is recognisable because it is not in whole cents and the entered one is.
func storedBudget(l operations.Ledger) operations.Budget {
	const cent = 10_000
	b := l.Budget
	if b.EnteredCurrency != "" || l.Display.Rate == 0 || b.Currency != l.Display.From || b.Amount%cent == 0 {
		return b
	}
	cents := math.Round(float64(b.Amount) * float64(l.Display.Rate) / 1e6 / cent)
	guess := converted(operations.Budget{Amount: int64(cents) * cent, Currency: l.Display.Currency, From: b.From}, l.Display)
	if guess.Amount != b.Amount || cents == 0 {
		return b
	}
	return guess
}

// shownBudget returns the budget with the amount that the Plan page shows as its entered amount.
func shownBudget(l operations.Ledger) operations.Budget {
	b := storedBudget(l)
	if l.Display.Rate > 0 && l.Display.From == b.Currency {
		b.EnteredAmount, b.EnteredCurrency = world.Convert(b.Amount, l.Display), l.Display.Currency
	}
	return b
}

func (d *Money) commitBudget(ctx context.Context, b operations.Budget) error {
	if b.Zero && (b.EnteredCurrency == "" || d.Level() < state.RentalDetailsLevel) {
		if err := d.Agreed(ctx, operations.KindSetZeroBudget); err != nil {
			return err
		}
		return d.Commit(ctx, &operations.SetZeroBudget{Currency: b.Currency, From: b.From})
	}
	return d.Commit(ctx, &operations.SetBudget{Budget: b})
}

func (d *Money) commitRate(ctx context.Context, rate operations.DisplayRate) error {
	if err := d.Agreed(ctx, operations.KindSetDisplayRate); err != nil {
		return err
	}
	return d.Commit(ctx, &operations.SetDisplayRate{DisplayRate: rate})
}

func describeRate(r operations.DisplayRate) string {
	return fmt.Sprintf("1 %s = %s %s", r.From, typed.Decimal(r.Rate, 1e6), r.Currency)
}

// questionRate returns a sentence to append if the rate looks inverted.
func questionRate(r operations.DisplayRate) string {
	return strings.TrimRight(" "+recommend.QuestionRate(r), " ")
}

// setRate sets or removes the exchange rate. A budget in the rate's currency keeps its entered amount,
// unless that would raise what may be spent.
func (d *Money) setRate(ctx context.Context, o orders.Amount) (string, error) {
	table := d.Operations()
	billed := d.billingCurrencies(table, d.bills())
	var rate operations.DisplayRate
	words := "Exchange rate removed."
	if o.Amount != "" {
		var err error
		if rate, err = readRate(o, table.Ledger, billed); err != nil {
			return "", err
		}
		words = fmt.Sprintf("Costs will also be shown in %s, at %s.", rate.Currency, describeRate(rate)) + questionRate(rate)
	}
	b := storedBudget(table.Ledger)
	if amount, currency := b.Entered(); b.IsSet() && currency == rate.Currency && (len(billed) == 0 || slices.Contains(billed, rate.From)) {
		if next := converted(b, rate); next.Currency == b.Currency && next.Amount > b.Amount {
			words += fmt.Sprintf(" Your budget stays at %s, which is now %s. To spend more, set the budget again.", status.Money(b.Amount, b.Currency), status.MoneyAt(b.Amount, b.Currency, rate))
		} else {
			b = next
			words += fmt.Sprintf(" Your budget of %s is now %s.", status.Money(amount, currency), status.Money(b.Amount, b.Currency))
		}
	} else if b.EnteredCurrency != "" {
		words += fmt.Sprintf(" Your budget of %s stays at %s.", status.Money(amount, currency), status.Money(b.Amount, b.Currency))
	}
	if err := d.commitRate(ctx, rate); err != nil || b == table.Ledger.Budget {
		return words, err
	}
	return words, d.commitBudget(ctx, b)
}

func readRate(o orders.Amount, l operations.Ledger, billed []string) (none operations.DisplayRate, _ error) {
	rate, err := typed.Rate(o.Amount, typed.Currencies{InUse: []string{l.Display.Currency}})
	if err != nil {
		return none, err
	}
	candidates := slices.Concat([]string{l.Display.From}, billed, []string{l.Budget.Currency})
	from := cmp.Or(append(slices.DeleteFunc(candidates, func(c string) bool { return c == rate.Currency }), "EUR")...)
	if o.Name != "" {
		if from, err = typed.Currency(o.Name); err != nil {
			return none, err
		}
	}
	if rate.Currency == from {
		return none, cluster.Errorf(cluster.Invalid, "Both currencies are %s. Enter the currency that you are billed in, and a different one to show costs in.", from)
	}
	if rate.Micros == 0 {
		return none, cluster.Errorf(cluster.Invalid, "Enter the value of 1 %s in another currency, such as 1.65 AUD.", from)
	}
	return operations.DisplayRate{From: from, Currency: rate.Currency, Rate: rate.Micros}, nil
}

// convertUncountedBudget applies the stored rate to a budget that counts nothing without it, as
// earlier releases could leave one. A budget that would be spent at once is left for the admin to
// save again, so that an upgrade never stops a class.
func (d *Money) convertUncountedBudget(ctx context.Context, t operations.Table, b bills) error {
	l := t.Ledger
	if l.Budget.Amount == 0 || l.Display.Rate == 0 || l.Budget.Currency != l.Display.Currency {
		return nil
	}
	billed := d.billingCurrencies(t, b)
	if slices.Contains(billed, l.Budget.Currency) || !slices.Contains(billed, l.Display.From) {
		return nil
	}
	if l.Budget = converted(l.Budget, l.Display); l.Spent() {
		return nil
	}
	return d.commitBudget(cluster.ActedBy(ctx, capacity.ByBudget), l.Budget)
}

// uncountedCosts reports a budget that misses some or all of what is billed.
func (d *Money) uncountedCosts(t operations.Table, b bills) (out []status.Problem) {
	budget, billed := t.Ledger.Budget, d.billingCurrencies(t, b)
	if budget.Amount == 0 || len(billed) == 0 {
		return nil
	}
	if !slices.Contains(billed, budget.Currency) {
		return []status.Problem{condition.BudgetInOtherCurrency.New(condition.Args{
			Detail: fmt.Sprintf("the budget is in %s, but you are billed in %s, so nothing is counted in it", budget.Currency, billed[0]),
		})}
	}
	for _, item := range d.billed(t, b) {
		if currency := item.Price.Currency; currency != budget.Currency {
			out = append(out, condition.CostUncounted.New(condition.Args{
				Node: item.Name, Cure: cure.BudgetCurrency.Say(currency, budget.Currency),
				Detail: fmt.Sprintf("%s %s is billed in %s, so it isn't counted in the %s budget", item.Kind, item.Name, currency, budget.Currency),
			}))
		}
	}
	return out
}
