package capacity

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// setRentingBudget sets the budget or exchange rate that came with a renting/on order, if any. It
// fails unless the budget is then counted in the currency of the Verda account.
func (c *Controller) setRentingBudget(ctx context.Context, o orders.Spending) error {
	ledger, currency := c.Operations().Ledger, c.account.balance.Currency
	var amount typed.Money
	switch {
	case o.Amount != "":
		known := world.BudgetCurrencies(ledger)
		known.InUse = append(known.InUse, currency)
		var err error
		if amount, err = typed.Amount(o.Amount, known); err != nil {
			return err
		}
	case !ledger.Budget.IsSet():
		return invalid("Renting requires a budget in %s, the currency of your Verda account.", currency)
	case ledger.Budget.Currency == currency && o.Rate == "":
		return nil
	default:
		amount.Micros, amount.Currency = ledger.Budget.Entered()
	}
	onlyRate := o.Amount == ""
	o.Amount = amount.String()
	_, err := c.Money.SetBudget(ctx, orders.Budget{Spending: o, Currency: currency, FromVerda: true, OnlyRate: onlyRate})
	return err
}

// describeBudget gives the budget in the billing currency and, if there is one, in the instructor's own.
func describeBudget(l operations.Ledger) string {
	b := l.Budget
	if b.EnteredCurrency != "" {
		return status.Money(b.Amount, b.Currency) + " (" + status.Money(b.Entered()) + ")"
	}
	return world.InBothCurrencies(b.Amount, b.Currency, l.Display)
}

// Currencies returns the currencies of the Verda account and of its price list, once the account has been read.
func (c *Controller) Currencies() []string {
	a := &c.snapshot().account
	if a.balance.Currency == "" {
		return nil
	}
	return slices.DeleteFunc([]string{a.balance.Currency, a.currency}, func(currency string) bool { return currency == "" })
}
