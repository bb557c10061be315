package forms

import (
	"cmp"
	"math"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

const cent = micros / 100

// exchange converts between the billing currency, From, and the currency of a form's amounts.
// With only From, they are the same.
type exchange operations.DisplayRate

func (e exchange) currency() string { return cmp.Or(e.Currency, e.From) }

// display returns the rate as it is stored.
func (e exchange) display() operations.DisplayRate {
	if e.Rate == 0 {
		return operations.DisplayRate{}
	}
	return operations.DisplayRate(e)
}

// shown converts a billed amount, to the nearest cent.
func (e exchange) shown(billed int64) int64 {
	if e.Rate == 0 {
		return billed
	}
	return int64(math.Round(float64(billed)*float64(e.Rate)/micros/cent)) * cent
}

// billed converts an amount in either currency to the billing currency.
func (e exchange) billed(amount typed.Money) (int64, error) {
	switch amount.Currency {
	case e.From:
		return amount.Micros, nil
	case e.Currency:
		return int64(math.Round(float64(amount.Micros) / float64(e.Rate) * micros)), nil
	}
	return 0, cluster.Errorf(cluster.Invalid, "Enter the amount in %s, because there is no exchange rate for %s.", e.currency(), amount.Currency)
}

func (e exchange) priceText(hourly int64) string {
	if hourly == 0 {
		return ""
	}
	return moneyText(e.shown(hourly))
}

// readPrice keeps the stored price if the text shows it, so that rounding never changes it.
func (e exchange) readPrice(text string, stored jobs.Price) (jobs.Price, error) {
	switch {
	case typed.IsBlank(text):
		return jobs.Price{}, nil
	case text == e.priceText(stored.Hour):
		return stored, nil
	}
	amount, err := typed.Amount(text, typed.Currencies{Default: e.currency()})
	if err != nil {
		return jobs.Price{}, err
	}
	hourly, err := e.billed(amount)
	if hourly <= 0 {
		return jobs.Price{}, cmp.Or[error](err, cluster.Errorf(cluster.Invalid, "The highest hourly price must be above zero. To rent only the types you choose, leave it empty."))
	}
	return jobs.Price{Hour: hourly, Currency: e.From}, nil
}

// budgetText shows a budget as it was entered if that was in the form's currency, and converts it otherwise.
func (e exchange) budgetText(b operations.Budget) string {
	if _, entered := b.Entered(); !b.IsSet() || entered == e.currency() || b.Currency != e.From {
		return budgetText(b)
	}
	return moneyText((e.shown(b.Amount) + cent/2) / cent * cent)
}

// readBudget keeps the stored amount if the text shows it.
func (e exchange) readBudget(text string, stored operations.Budget) (typed.Money, error) {
	if _, entered := stored.Entered(); stored.IsSet() && stored.Currency == e.From && entered != e.currency() && text == e.budgetText(stored) {
		return typed.Money{Micros: stored.Amount, Currency: e.From}, nil
	}
	return typed.Total(text, typed.Currencies{Default: e.currency()})
}

// billedBudget returns a typed budget in the billing currency.
func (e exchange) billedBudget(text string, stored operations.Budget) (int64, error) {
	amount, err := e.readBudget(text, stored)
	if err != nil {
		return 0, err
	}
	return e.billed(amount)
}
