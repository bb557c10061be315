package recommend

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/cluster/status"
)

// Placements returns what could be ordered now, best first. The form, the rehearsal and every order use
// it. only names one type, which need not fit, or is "". Without forClass, the settings' location, shared
// volume and choice of spot are never given up.
func (c Choice) Placements(only string, forClass bool) []history.Offer {
	markets := []bool{c.Settings.Spot}
	if c.Settings.Spot && forClass && only == "" && c.hasPrice() {
		reclaimed := c.History.SpotReclaimed()
		markets = []bool{!reclaimed, reclaimed}
	}
	var usual, fallbacks []history.Offer
	for _, spot := range markets {
		c.Settings.Spot = spot
		home, away := c.inMarket(only)
		usual, fallbacks = append(usual, home...), append(fallbacks, away...)
	}
	all := c.chosenFirst(usual)
	if forClass && c.MayFallBack() {
		if c.VolumeDeleted {
			all = nil
		}
		all = append(all, c.chosenFirst(fallbacks)...)
	}
	all = moveLast(all, func(p history.Offer) bool { return c.isLastResort(p.Type) })
	return c.History.Rank(slices.DeleteFunc(all, func(p history.Offer) bool { return c.hasPrice() && p.Price.Hour > c.Settings.MaxPrice.Hour }))
}

// inMarket lists the spot or on-demand stock: first as the settings ask, and then elsewhere or without the volume.
func (c Choice) inMarket(only string) (usual, fallbacks []history.Offer) {
	s, types := c.Settings, []status.Offer{c.Offer(only)}
	if only == "" {
		types = c.Order()
	}
	// Verda mounts a container's volume before the agent runs, so a failed mount can look like any failed start.
	volumeInDoubt := s.Volume != "" && (s.Containers || c.VolumeDeleted || c.History.MountFailed())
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
	return usual, fallbacks
}

// chosenFirst puts the types that the admin listed or rehearsed before the others, whether spot or on demand.
func (c Choice) chosenFirst(all []history.Offer) []history.Offer {
	chosen := c.chosen()
	return moveLast(all, func(p history.Offer) bool {
		return !slices.ContainsFunc(chosen, func(o status.Offer) bool { return o.Type == p.Type })
	})
}

func (c Choice) chosen() []status.Offer { return append(c.preferred(), c.rehearsed()...) }

// NoFallback says why a class couldn't get an on-demand machine in place of a spot one, or returns "".
func (c Choice) NoFallback() string {
	if !c.Settings.Spot {
		return ""
	}
	c.Settings.Spot = false
	types := c.chosen()
	if len(types) == 0 {
		types = c.Workload.Rank(c.Offers, false, c.Settings.MaxMachines)
	}
	if len(types) == 0 || c.hasPrice() && slices.ContainsFunc(types, func(o status.Offer) bool { return !c.OverPrice(o) }) {
		return ""
	}
	return fmt.Sprintf("If spot GPUs sell out or are reclaimed, a class can't use %s on demand. That needs a highest hourly price of at least %s",
		label(types[0]), c.Workload.Money(c.LowestPrice(types[0]), types[0].Price.Currency))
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

// Cheaper returns those of some placements that cost less than the first and are as reliable, fastest first.
// Types that have proved too small come last.
func (c Choice) Cheaper(all []history.Offer) (cheaper []history.Offer) {
	jobTime := map[string]time.Duration{}
	for _, p := range all {
		first := all[0]
		if p.Price.Hour < first.Price.Hour && p.Spot == first.Spot && p.WithoutVolume == first.WithoutVolume && c.History.Rank([]history.Offer{p, first})[0] == p {
			cheaper, jobTime[p.Type] = append(cheaper, p), c.Workload.Sizing(c.Offer(p.Type)).JobTime()
		}
	}
	slices.SortStableFunc(cheaper, func(a, b history.Offer) int {
		return cmp.Or(cmp.Compare(jobTime[a.Type], jobTime[b.Type]), ByPrice(a, b))
	})
	return moveLast(cheaper, func(p history.Offer) bool { return c.isLastResort(p.Type) })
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
