package config

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestPrices(t *testing.T) {
	for text, want := range map[string]jobs.Price{"": {}, "0,70 eur": {Hour: 700_000, Currency: "EUR"}, ".5 €": {Hour: 500_000, Currency: "EUR"}, "0.70 EUR": {Hour: 700_000, Currency: "EUR"}, "1.61 USD": {Hour: 1_610_000, Currency: "USD"}, "12 CHF": {Hour: 12_000_000, Currency: "CHF"}, "0.000001 EUR": {Hour: 1, Currency: "EUR"}} {
		if got, err := ParsePrice(text); got != want || err != nil {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"0.70", "EUR", "-1 EUR", "90 MIN", "1,200 EUR", "1e3 EUR", "0.1234567 EUR", "99999999 EUR"} {
		if got, err := ParsePrice(text); err == nil {
			t.Errorf("%q is read as %+v", text, got)
		}
	}
}
