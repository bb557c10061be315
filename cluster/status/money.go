package status

import (
	"fmt"
	"maps"

	"github.com/ahelme/comfyume/cluster/operations"
)

// Used is what somebody's jobs have used: GPU time in milliseconds, and what
// it cost by currency, in micro-units. Machines of different owners are not
// added up over currencies.
type Used struct {
	GPU  int64            `json:"gpu"`
	Cost map[string]int64 `json:"cost,omitempty"`
}

// Add adds a job's.
func (u *Used) Add(gpu, cost int64, currency string) {
	u.GPU += gpu
	if currency == "" || cost == 0 {
		return
	}
	u.Cost = maps.Clone(u.Cost)
	if u.Cost == nil {
		u.Cost = map[string]int64{}
	}
	u.Cost[currency] += cost
}

// Money is an amount of micro-units for people, rounded to the nearest cent: 0.70 EUR.
func Money(micro int64, currency string) string {
	cents := micro/10_000 + micro%10_000/5_000
	return fmt.Sprintf("%d.%02d %s", cents/100, cents%100, currency)
}

// MoneyAt writes an amount in the display currency if the rate applies to it, and otherwise as it is.
func MoneyAt(micro int64, currency string, rate operations.DisplayRate) string {
	if rate.Rate == 0 || rate.From != currency {
		return Money(micro, currency)
	}
	return Money(int64(float64(micro)*float64(rate.Rate)/1e6), rate.Currency)
}

// RateNeeded ends the refusal of a budget that cannot be counted without an exchange rate.
const RateNeeded = "as the exchange rate."

// MissingRate is the cluster.Error.Missing of that refusal.
const MissingRate = "rate"
