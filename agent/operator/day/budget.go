package day

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

var errAmount = cluster.Errorf(cluster.Invalid, "Enter an amount and a currency, such as 2.50 EUR.")

// setBudget replaces the budget, or removes it if the order has no amount. An amount in the display
// currency is converted, because machines are never billed in that.
func (d *Money) setBudget(ctx context.Context, o status.Order, midnight int64) (string, error) {
	amount, err := config.ParsePrice(strings.ToUpper(o.Amount))
	if err != nil {
		return "", errAmount
	}
	table := d.Operations()
	ledger, converted := table.Ledger, ""
	if rate := ledger.Display; rate.Rate > 0 && amount.Currency == rate.Currency {
		converted = ", converted from " + status.Money(amount.Hour, amount.Currency)
		amount.Hour, amount.Currency = int64(math.Round(float64(amount.Hour)/float64(rate.Rate)*1e6)), rate.From
	}
	if table.Renting.Settings.On && ledger.Budget.IsSet() && amount.Currency != ledger.Budget.Currency {
		return "", cluster.Errorf(cluster.Conflict, "Renting requires a budget in %s. Enter an amount in that currency, or turn renting off first.", ledger.Budget.Currency)
	}
	from := cmp.Or(o.At, ledger.Budget.From, midnight)
	switch {
	case o.Amount == "":
		return "Budget removed.", d.Commit(ctx, &operations.SetBudget{})
	case amount.Hour == 0:
		if err := d.Agreed(ctx, operations.KindSetZeroBudget); err != nil {
			return "", err
		}
		words := "Budget set to zero. Paid machines will stop accepting jobs and finish their current ones. No new machines will be rented."
		return words, d.Commit(ctx, &operations.SetZeroBudget{Currency: amount.Currency, From: from})
	}
	ledger.Budget = operations.Budget{Amount: amount.Hour, Currency: amount.Currency, From: from}
	words := fmt.Sprintf("Budget set to %s%s (%s spent so far).", status.Money(amount.Hour, amount.Currency), converted, status.Money(ledger.Used(), amount.Currency))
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
	rate, err := config.ParsePrice(strings.ToUpper(o.Amount))
	ledger := d.Operations().Ledger
	from := cmp.Or(strings.ToUpper(o.Name), ledger.Display.From, lastMachinePrice(ledger).Currency, ledger.Budget.Currency, "EUR")
	if o.Name == "" && from == rate.Currency {
		from = "EUR"
	}
	if _, bad := config.ParsePrice("1 " + from); err != nil || bad != nil || rate.Hour == 0 || rate.Currency == from {
		return "", cluster.Errorf(cluster.Invalid, "Enter the value of 1 %.3s in another currency, such as 1.65 AUD.", from)
	}
	words := fmt.Sprintf("Costs will also be shown in %s, at 1 %s = %g %s.", rate.Currency, from, float64(rate.Hour)/1e6, rate.Currency)
	return words, d.Commit(ctx, &operations.SetDisplayRate{DisplayRate: operations.DisplayRate{From: from, Currency: rate.Currency, Rate: rate.Hour}})
}
