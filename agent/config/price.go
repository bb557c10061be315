package config

import (
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// ParsePrice reads an hourly price such as "0.70 EUR". An empty text is no price.
func ParsePrice(s string) (jobs.Price, error) {
	if s == "" {
		return jobs.Price{}, nil
	}
	price, err := typed.StartupPrice(s)
	return jobs.Price{Hour: price.Micros, Currency: price.Currency}, err
}
