package rentcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

// How long a check is expected to take. These are estimates; none was measured at Verda.
const (
	usualTime          = 15 * minute
	usualRenderTime    = 15 * minute
	usualRehearsalTime = 25 * minute
)

// freshEstimate reads the current prices and stock first.
func (c *Checker) freshEstimate(ctx context.Context, o status.Order) (status.CheckEstimate, error) {
	if _, err := c.Renting.Do(ctx, status.Order{Verb: verbRefresh}); err != nil {
		return status.CheckEstimate{}, err
	}
	return c.estimate(o)
}

// estimate chooses the type that the order names, or else the one that a class would get now. Before
// any types have been set, which allows only a dry run, it chooses the cheapest.
func (c *Checker) estimate(o status.Order) (status.CheckEstimate, error) {
	r := c.renting()
	types, spot := capacity.PreferredTypes(c.Operations().Renting), r.Spot
	if o.Name != "" {
		types, spot = []string{o.Name}, o.Spot
	}
	wanted := cmp.Or(strings.Join(types, " or "), "GPU")
	if len(types) == 0 {
		for _, offer := range r.Offers {
			types = append(types, offer.Type)
		}
	}
	for _, name := range types {
		i := slices.IndexFunc(r.Offers, func(offer status.Offer) bool { return strings.EqualFold(offer.Type, name) })
		if i < 0 {
			continue
		}
		offer := r.Offers[i]
		stock := offer.Stock
		if spot {
			stock = offer.SpotStock
		}
		if len(stock) == 0 {
			continue
		}
		price := c.Renting.PriceAt(offer.Type, stock[0], spot) // where the order would go
		if price.Hour == 0 {
			continue
		}
		limit := int64(defaultLimit)
		if o.Until != 0 {
			limit = max(0, o.Until-world.Now())
		}
		return status.CheckEstimate{
			Type: offer.Type, GPU: fmt.Sprintf("%d x %s", offer.GPUs, offer.GPU), Spot: spot, Price: price,
			Basic: expect(price, usualTime, limit), WithRender: expect(price, usualTime+usualRenderTime, limit+renderLimit),
			WithRehearsal: expect(price, usualTime+usualRehearsalTime, limit+rehearsalLimit),
		}, nil
	}
	return status.CheckEstimate{}, cluster.Errorf(cluster.Conflict, "No %.200s machine is in stock. Try again later, or choose another GPU type.", wanted)
}

func expect(price jobs.Price, usual, limit int64) status.CheckCost {
	limit = (limit + minute - 1) / minute * minute
	usual = min(usual, limit)
	return status.CheckCost{Minutes: usual / minute, Cost: cost(price, usual), LimitMinutes: limit / minute, LimitCost: cost(price, limit)}
}

func cost(price jobs.Price, millis int64) status.Sums {
	if price.Hour == 0 {
		return status.Sums{}
	}
	return status.Sums{price.Currency: price.Of(time.Duration(millis) * time.Millisecond)}
}
