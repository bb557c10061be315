package capacity

import (
	"context"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/status"
)

// setRentingBudget sets the budget that came with a renting/on order, if any. It fails unless the
// budget is then in the currency of the Verda account.
func (c *Controller) setRentingBudget(ctx context.Context, o status.Order) error {
	ledger, currency := c.Operations().Ledger, c.account.balance.Currency
	given := ledger.Budget.Currency
	if o.Amount != "" {
		known := world.BudgetCurrencies(ledger)
		known.InUse = append(known.InUse, currency)
		amount, err := typed.Amount(o.Amount, known)
		if err != nil {
			return err
		}
		o.Amount, given = amount.String(), amount.Currency
		if given == ledger.Display.Currency {
			given = ledger.Display.From
		}
	}
	if given != currency {
		return invalid("Renting requires a budget in %s, the currency of your Verda account.", currency)
	}
	if o.Amount != "" {
		if _, err := c.SetBudget(ctx, status.Order{Verb: "cost/budget", Amount: o.Amount, At: o.At, Zone: o.Zone}); err != nil {
			return err
		}
	}
	return nil
}
