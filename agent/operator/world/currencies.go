package world

import (
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster/operations"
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
