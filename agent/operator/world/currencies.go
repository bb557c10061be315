package world

import (
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// PriceCurrencies returns the currencies in which the workshop is billed.
func PriceCurrencies(l operations.Ledger) typed.Currencies {
	inUse := []string{l.Budget.Currency, l.Display.From}
	for _, r := range l.Rentals {
		inUse = append(inUse, r.Price.Currency)
	}
	return typed.Currencies{InUse: inUse}
}

// BudgetCurrencies adds the display currency, in which a budget can also be entered.
func BudgetCurrencies(l operations.Ledger) typed.Currencies {
	return typed.Currencies{InUse: append(PriceCurrencies(l).InUse, l.Display.Currency, l.Budget.EnteredCurrency)}
}

// Convert returns the value of an amount in the display currency.
func Convert(micro int64, rate operations.DisplayRate) int64 {
	return int64(float64(micro) * float64(rate.Rate) / 1e6)
}

// InBothCurrencies writes an amount, followed by its value in the display currency if the rate applies to it.
func InBothCurrencies(micro int64, currency string, rate operations.DisplayRate) string {
	text := status.Money(micro, currency)
	if rate.Rate > 0 && rate.From == currency {
		text += " (" + status.Money(Convert(micro, rate), rate.Currency) + ")"
	}
	return text
}
