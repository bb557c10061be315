package operations

import "math"

// Entered returns the amount and currency that the admin typed.
func (b Budget) Entered() (amount int64, currency string) {
	if b.EnteredCurrency == "" {
		return b.Amount, b.Currency
	}
	return b.EnteredAmount, b.EnteredCurrency
}

// AsEntered converts an amount of b.Currency to the currency that the budget was entered in, for
// display. A budget of zero implies no rate, so it converts nothing.
func (b Budget) AsEntered(amount int64) (_ int64, currency string) {
	if b.EnteredCurrency == "" || b.Amount == 0 {
		return amount, b.Currency
	}
	return int64(math.Round(float64(amount) * float64(b.EnteredAmount) / float64(b.Amount))), b.EnteredCurrency
}
