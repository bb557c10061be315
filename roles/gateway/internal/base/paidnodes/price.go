package paidnodes

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
)

// Limits on the work for one prompt. What exceeds them has an unknown price.
const (
	maxNodes = 50
	maxWait  = 10 * time.Second
)

// Amount is a range of US dollars. Its bounds are equal if it is a single amount.
type Amount struct {
	Min  float64 `json:"min_usd"`
	Max  float64 `json:"max_usd"`
	Unit string  `json:"unit,omitempty"` // of a rate, such as "per second"
}

// Price is the cost of one job: the Amount, plus the Rates, plus an unknown amount if Unknown is set.
type Price struct {
	Amount
	Rates       []Amount `json:"rates,omitempty"`
	Approximate bool     `json:"approximate,omitempty"`
	Reusable    bool     `json:"reusable,omitempty"` // an earlier result may be reused, so it may cost less
	Unknown     bool     `json:"unknown,omitempty"`
}

// Prices evaluates price badges and remembers the results. It is safe for concurrent use.
type Prices struct {
	results *cache.Cache[[sha256.Size]byte, Price]
	running chan struct{} // limits the number of subprocesses
}

// NewPrices returns a Prices that has evaluated nothing yet.
func NewPrices() *Prices {
	return &Prices{results: cache.New[[sha256.Size]byte, Price](2 << 20), running: make(chan struct{}, 2)}
}

// Total adds up the prices of some of g's nodes. reseeded lists the nodes that get a new seed in every job.
func (p *Prices) Total(ctx context.Context, g *workflow.Graph, info *workflow.ObjectInfo, nodes []*workflow.Node, reseeded []string) Price {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	total, constants := Price{Unknown: len(nodes) > maxNodes}, g.Constants()
	for _, n := range nodes[:min(len(nodes), maxNodes)] {
		class, _ := info.Class(n.ClassType)
		sources := upstream(g, n.ID)
		f, known := formulaOf(class, n, constants)
		if !known || mayRepeat(sources[1:], info) {
			total.Unknown = true
			continue
		}
		one := p.evaluate(ctx, f)
		if one.Max > 0 && buysEachImage.MatchString(n.ClassType) {
			one.Amount, one.Rates = Amount{}, []Amount{{one.Min, one.Max, "per input image"}}
		}
		total.Min, total.Max, total.Rates = total.Min+one.Min, total.Max+one.Max, append(total.Rates, one.Rates...)
		total.Approximate, total.Unknown = total.Approximate || one.Approximate, total.Unknown || one.Unknown
		changes := slices.ContainsFunc(sources, func(n *workflow.Node) bool { return slices.Contains(reseeded, n.ID) })
		total.Reusable = total.Reusable || !changes && one.Max > 0
	}
	return total
}
