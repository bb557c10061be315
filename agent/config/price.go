package config

import (
	"errors"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// ParsePrice reads "0.70 EUR": per hour, in the machine's own currency.
func ParsePrice(s string) (jobs.Price, error) {
	if s == "" {
		return jobs.Price{}, nil
	}
	bad := errors.New(`use an hourly price and a three-letter currency code in capitals, e.g. "0.70 EUR"`)
	number, currency, ok := strings.Cut(strings.TrimSpace(s), " ")
	whole, part, _ := strings.Cut(number, ".")
	if currency = strings.TrimSpace(currency); !ok || len(currency) != 3 || strings.ToUpper(currency) != currency || len(part) > 6 || len(whole) > 6 {
		return jobs.Price{}, bad
	}
	n, err := strconv.ParseUint(whole+part+strings.Repeat("0", 6-len(part)), 10, 62)
	if err != nil || whole == "" {
		return jobs.Price{}, bad
	}
	return jobs.Price{Hour: int64(n), Currency: currency}, nil //nolint:gosec // at most twelve digits
}
