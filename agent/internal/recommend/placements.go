package recommend

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/cluster/status"
)

// Placements returns what could be ordered now, best first. The form, the rehearsal and every order use
// it. only names one type, which need not fit, or is "". Without forClass, the settings' location and
// shared volume are never given up.
func (c Choice) Placements(only string, forClass bool) []history.Offer {
	s, types := c.Settings, c.Order()
	if only != "" {
		types = []status.Offer{c.Offer(only)}
	}
	// Verda mounts a container's volume before the agent runs, so a failed mount can look like any failed start.
	volumeInDoubt := s.Volume != "" && (s.Containers || c.History.MountFailed())
	var usual, fallbacks []history.Offer
	for _, o := range types {
		home, away := c.InStock(o, s.Spot)
		usual = append(usual, home...)
		for _, p := range home {
			if volumeInDoubt {
				p.WithoutVolume = true
				fallbacks = append(fallbacks, p)
			}
		}
		fallbacks = append(fallbacks, away...)
	}
	if forClass && c.MayFallBack() {
		usual = append(usual, fallbacks...)
	}
	return c.History.Rank(slices.DeleteFunc(usual, func(p history.Offer) bool { return c.hasPrice() && p.Price.Hour > s.MaxPrice.Hour }))
}

// MayFallBack reports whether a class may be given another location, or go without the shared volume.
func (c Choice) MayFallBack() bool {
	return c.hasPrice() && (c.Settings.Volume == "" || !c.Workload.NeedsVolume())
}

// Next returns what a class would get now.
func (c Choice) Next() (_ history.Offer, found bool) {
	all := c.Placements("", true)
	if len(all) == 0 {
		return history.Offer{}, false
	}
	return all[0], true
}

// Offer returns the type with a name, or the zero value.
func (c Choice) Offer(name string) status.Offer {
	if i := slices.IndexFunc(c.Offers, func(o status.Offer) bool { return o.Type == name }); i >= 0 {
		return c.Offers[i]
	}
	return status.Offer{}
}

// InStock lists a type's stock in the settings' location and elsewhere, each cheapest first, at any price.
func (c Choice) InStock(o status.Offer, spot bool) (home, away []history.Offer) {
	for _, location := range locations(o, spot) {
		p := history.Offer{Type: o.Type, Location: location, Spot: spot, Listed: slices.Contains(c.Settings.Types, o.Type)}
		p.Price, _ = terms(o, spot)
		p.Price.Hour = cmp.Or(localPrices(o, spot)[location], p.Price.Hour)
		if slices.Contains(elsewhere(o, spot), location) {
			p.WithoutVolume = c.Settings.Volume != ""
			away = append(away, p)
		} else {
			home = append(home, p)
		}
	}
	slices.SortStableFunc(home, ByPrice)
	slices.SortStableFunc(away, ByPrice)
	return home, away
}

// ByPrice sorts the cheapest offer first.
func ByPrice(a, b history.Offer) int { return cmp.Compare(a.Price.Hour, b.Price.Hour) }

func localPrices(o status.Offer, spot bool) map[string]int64 {
	if spot {
		return o.SpotPrices
	}
	return o.Prices
}

// LowestPrice returns a type's hourly price in its cheapest location.
func (c Choice) LowestPrice(o status.Offer) int64 {
	if prices := localPrices(o, c.Settings.Spot); len(prices) > 0 {
		return slices.Min(slices.Collect(maps.Values(prices)))
	}
	return c.price(o).Hour
}
