package day

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// setBudget replaces the budget, or removes it if the order has no amount. An amount in the display
// currency is converted, because machines are never billed in that.
func (d *Money) setBudget(ctx context.Context, o status.Order, midnight int64) (string, error) {
	table := d.Operations()
	ledger, converted := table.Ledger, ""
	amount, err := typed.Amount(o.Amount, world.BudgetCurrencies(ledger))
	if err != nil && o.Amount != "" {
		return "", err
	}
	if rate := ledger.Display; rate.Rate > 0 && amount.Currency == rate.Currency {
		converted = ", converted from " + status.Money(amount.Micros, amount.Currency)
		amount.Micros, amount.Currency = int64(math.Round(float64(amount.Micros)/float64(rate.Rate)*1e6)), rate.From
	}
	if table.Renting.Settings.On && ledger.Budget.IsSet() && amount.Currency != ledger.Budget.Currency {
		return "", cluster.Errorf(cluster.Conflict, "Renting requires a budget in %s. Enter an amount in that currency, or turn renting off first.", ledger.Budget.Currency)
	}
	from := cmp.Or(o.At, ledger.Budget.From, midnight)
	switch {
	case o.Amount == "":
		return "Budget removed.", d.Commit(ctx, &operations.SetBudget{})
	case amount.Micros == 0:
		if err := d.Agreed(ctx, operations.KindSetZeroBudget); err != nil {
			return "", err
		}
		words := "Budget set to zero. Paid machines will stop accepting jobs and finish their current ones. No new machines will be rented."
		return words, d.Commit(ctx, &operations.SetZeroBudget{Currency: amount.Currency, From: from})
	}
	ledger.Budget = operations.Budget{Amount: amount.Micros, Currency: amount.Currency, From: from}
	words := fmt.Sprintf("Budget set to %s%s (%s spent so far).", status.Money(amount.Micros, amount.Currency), converted, status.Money(ledger.Used(), amount.Currency))
	return words, d.Commit(ctx, &operations.SetBudget{Budget: ledger.Budget})
}

// setRate sets the rate at which costs are also shown in another currency, or removes it.
func (d *Money) setRate(ctx context.Context, o status.Order) (string, error) {
	if err := d.Agreed(ctx, operations.KindSetDisplayRate); err != nil {
		return "", err
	}
	if o.Amount == "" {
		return "Exchange rate removed.", d.Commit(ctx, &operations.SetDisplayRate{})
	}
	ledger := d.Operations().Ledger
	rate, err := typed.Rate(o.Amount, typed.Currencies{InUse: []string{ledger.Display.Currency}})
	if err != nil {
		return "", err
	}
	from := cmp.Or(ledger.Display.From, lastMachinePrice(ledger).Currency, ledger.Budget.Currency, "EUR")
	if o.Name != "" {
		if from, err = typed.Currency(o.Name); err != nil {
			return "", err
		}
	} else if from == rate.Currency {
		from = "EUR"
	}
	if rate.Micros == 0 || rate.Currency == from {
		return "", cluster.Errorf(cluster.Invalid, "Enter the value of 1 %.3s in another currency, such as 1.65 AUD.", from)
	}
	words := fmt.Sprintf("Costs will also be shown in %s, at 1 %s = %g %s.", rate.Currency, from, float64(rate.Micros)/1e6, rate.Currency)
	return words, d.Commit(ctx, &operations.SetDisplayRate{DisplayRate: operations.DisplayRate{From: from, Currency: rate.Currency, Rate: rate.Micros}})
}
