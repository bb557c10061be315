package verda

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// PriceCurrency is the currency in which list prices are read: USD if that is wanted, and otherwise EUR.
func PriceCurrency(currency string) string {
	if strings.EqualFold(currency, "USD") {
		return "USD"
	}
	return "EUR"
}

// Balance is the account's prepaid credit. Instance prices are in its currency.
type Balance struct {
	Amount   int64
	Currency string
}

// Balance reads the account's credit.
func (c *Client) Balance(ctx context.Context) (Balance, error) {
	b, err := get[struct {
		Amount   *amount
		Currency string
	}](ctx, c, "/balance")
	if err != nil {
		return Balance{}, err
	}
	if b.Amount == nil || b.Currency == "" {
		return Balance{}, unreadable("GET /balance")
	}
	return Balance{Amount: int64(*b.Amount), Currency: strings.ToUpper(b.Currency)}, nil
}

// Type is a kind of machine that Verda offers.
type Type struct {
	Name, Model, Description string

	GPUs     int
	VRAM     int // in GB, of all GPUs together
	RAM      int // in GB; 0 if unknown
	Currency string

	headline listPrice
	local    []listPrice
}

type listPrice struct {
	Location string `json:"location_code"`
	OnDemand amount `json:"price_per_hour"`
	Spot     amount `json:"spot_price"`
}

func (p listPrice) hourly(spot bool) int64 {
	if spot {
		return int64(p.Spot)
	}
	return int64(p.OnDemand)
}

// Price is the hourly list price at a location, or the headline price if the location has none.
func (t Type) Price(location string, spot bool) int64 {
	for _, p := range t.local {
		if p.Location == location && p.hourly(spot) > 0 {
			return p.hourly(spot)
		}
	}
	return t.headline.hourly(spot)
}

// Rentable reports whether the type has a GPU and boots an ordinary image, which the
// confidential-computing types do not.
func (t Type) Rentable() bool { return t.GPUs > 0 && !confidentialType.MatchString(t.Name) }

var confidentialType = regexp.MustCompile(`(?i)[._-]cc([._-]|$)`)

type gpuJSON struct {
	Description string
	Count       int `json:"number_of_gpus"`
}

type sizeJSON struct {
	GB float64 `json:"size_in_gigabytes"`
}

// Types lists the machine types with prices in USD, or else in EUR.
func (c *Client) Types(ctx context.Context, currency string) ([]Type, error) {
	currency = PriceCurrency(currency)
	rows, err := get[[]struct {
		listPrice
		Name            string `json:"instance_type"`
		Model, Currency string
		GPU             gpuJSON
		Local           []listPrice `json:"location_prices"`
		VRAM            sizeJSON    `json:"gpu_memory"`
		RAM             sizeJSON    `json:"memory"`
	}](ctx, c, "/instance-types?currency="+strings.ToLower(currency))
	if err != nil {
		return nil, err
	}
	types := make([]Type, len(rows))
	for i, r := range rows {
		types[i] = Type{
			Name: r.Name, Model: r.Model, Description: r.GPU.Description, GPUs: r.GPU.Count, VRAM: int(r.VRAM.GB), RAM: int(r.RAM.GB),
			Currency: cmp.Or(strings.ToUpper(r.Currency), currency), headline: r.listPrice, local: r.Local,
		}
	}
	return types, nil
}

// Stock holds the names of the available types, by location.
type Stock map[string][]string

// Has reports whether a type is available at a location.
func (s Stock) Has(location, name string) bool { return slices.Contains(s[location], name) }

// Locations lists where a type is available, in alphabetical order.
func (s Stock) Locations(name string) (out []string) {
	for location := range s {
		if s.Has(location, name) {
			out = append(out, location)
		}
	}
	slices.Sort(out)
	return out
}

// Stock reads what is available on demand, or as spot machines.
func (c *Client) Stock(ctx context.Context, spot bool) (Stock, error) {
	rows, err := get[[]struct {
		Location string   `json:"location_code"`
		Types    []string `json:"availabilities"`
	}](ctx, c, "/instance-availability?is_spot="+strconv.FormatBool(spot))
	if err != nil {
		return nil, err
	}
	stock := Stock{}
	for _, r := range rows {
		stock[r.Location] = r.Types
	}
	return stock, nil
}
