package recommend

import (
	"fmt"
	"math"

	"github.com/ahelme/comfyume/cluster/operations"
)

// roughPerEuro only tells which way round a rate should be. It never converts an amount.
var roughPerEuro = map[string]float64{
	"EUR": 1, "USD": 1.15, "GBP": 0.85, "CHF": 0.95, "AUD": 1.7, "NZD": 1.9, "CAD": 1.55, "SGD": 1.5, "HKD": 9,
	"SEK": 11, "NOK": 11.5, "DKK": 7.5, "PLN": 4.3, "CZK": 25, "JPY": 170, "CNY": 8, "KRW": 1600, "INR": 100,
	"BRL": 6, "MXN": 21, "ZAR": 20, "ILS": 4, "THB": 38, "PHP": 65,
}

// rateDrift is the factor by which a real rate may differ from the rough one, even across parity.
const rateDrift = 1.2

// QuestionRate returns a question if a rate appears to be the wrong way round, and otherwise "".
func QuestionRate(r operations.DisplayRate) string {
	from, to, rate := roughPerEuro[r.From], roughPerEuro[r.Currency], float64(r.Rate)/1e6
	if from == 0 || to == 0 || rate <= 0 {
		return ""
	}
	usual, entered := math.Log(to/from), math.Log(rate)
	if usual*entered >= 0 || math.Abs(usual-entered) <= math.Log(rateDrift) {
		return ""
	}
	comparison, digits := "more", 2
	if usual < 0 {
		comparison, digits = "less", 4
	}
	return fmt.Sprintf("Is the exchange rate the wrong way round? 1 %s is usually worth %s than 1 %s, so you may mean %.*f.", r.From, comparison, r.Currency, digits, 1/rate)
}
