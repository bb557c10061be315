package plan

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// amounts formats money, adding the admin's display currency in brackets.
type amounts operations.DisplayRate

func (d amounts) sums(s status.Sums) string {
	micro, ok := s[d.From]
	if !ok || d.Rate == 0 {
		return s.String()
	}
	converted := status.Money(int64(math.Round(float64(micro)*float64(d.Rate)/1e6)), d.Currency)
	if len(s) > 1 {
		converted = status.Money(micro, d.From) + " is " + converted
	}
	return s.String() + " (" + converted + ")"
}

func (d amounts) money(micro int64, currency string) string {
	return d.sums(status.Sums{currency: micro})
}

func (d amounts) price(p jobs.Price) string {
	if p.Hour == 0 {
		return "-"
	}
	return d.money(p.Hour, p.Currency)
}

// budget formats how much of the budget is spent, at the exchange rate that it was entered with.
func (d amounts) budget(c status.Costs) string {
	b := c.Budget
	switch {
	case b.Amount > 0 && len(c.Currencies) > 0 && !slices.Contains(c.Currencies, b.Currency):
		return fmt.Sprintf("%s, but without an exchange rate it has counted none of the costs in %s", status.Money(b.Entered()), c.Currencies[0])
	case b.EnteredCurrency != "" && !b.Zero:
		return fmt.Sprintf("%s (%s) of %s (%s) spent", status.Money(c.Used, b.Currency), status.Money(b.AsEntered(c.Used)), status.Money(b.Amount, b.Currency), status.Money(b.Entered()))
	}
	return fmt.Sprintf("%s of %s spent", d.money(c.Used, b.Currency), d.money(b.Amount, b.Currency))
}

type rate struct {
	Amount []string `arg:"" help:"Value of one unit of the billing currency, e.g. 1.65 AUD. Use none to remove the exchange rate."`
	From   string   `placeholder:"CURRENCY" help:"The billing currency. Default: the currency of your machines' prices, or EUR."`
}

// Run sets it.
func (c *rate) Run(ctx context.Context, a Agent) error {
	return tell(ctx, a, status.Order{Verb: "cost/rate", Amount: amountOrNone(c.Amount), Name: strings.ToUpper(c.From)})
}

// amountOrNone joins the arguments that make up an amount. The word "none" becomes "".
func amountOrNone(words []string) string {
	if amount := strings.Join(words, " "); !strings.EqualFold(amount, "none") {
		return amount
	}
	return ""
}
