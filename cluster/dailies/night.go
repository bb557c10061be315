package dailies

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Plan is when dailies are rendered, and for how much.
type Plan struct {
	From  int64 `cbor:"1,keyasint"` // table milliseconds
	Until int64 `cbor:"2,keyasint"`
	// Budget is in micro-units of Currency, or without one in milliseconds of GPU time; 0 = no limit.
	Budget   int64  `cbor:"3,keyasint,omitempty"`
	Currency string `cbor:"4,keyasint,omitempty"`
}

// Open reports whether it is the time for dailies.
func (p Plan) Open(now int64) bool { return p.From <= now && now < p.Until }

// Pays reports whether the budget can be held against a GPU's price: currencies are not converted.
func (p Plan) Pays(price jobs.Price) bool {
	return p.Currency == "" || price.Hour == 0 || price.Currency == p.Currency
}

// Cost is what so many milliseconds of a GPU take of the budget.
func (p Plan) Cost(price jobs.Price, millis int64) int64 {
	if p.Currency == "" {
		return millis
	}
	return price.Of(time.Duration(millis) * time.Millisecond)
}

// Night is the newest plan with what came of it.
type Night struct {
	Plan
	Spent  int64   `cbor:"10,keyasint,omitempty"` // in the budget's unit
	Done   int64   `cbor:"11,keyasint,omitempty"`
	Failed int64   `cbor:"12,keyasint,omitempty"`
	Shares []Share `cbor:"13,keyasint,omitempty"` // replaced, never changed
}

// Share is the GPU time that somebody's dailies have had in a night, without what each lost
// the first time that it made room for others.
type Share struct {
	User   cluster.User `cbor:"1,keyasint"`
	Millis int64        `cbor:"2,keyasint"`
}

// Night is the newest one. What renders is in its Spent as far as it has come by now.
func (t *Table) Night(now int64) Night {
	n := t.night
	for i := range t.rows {
		if d := &t.rows[i]; d.Started > 0 {
			n.Spent += n.Cost(d.Price, max(0, now-d.Started))
		}
	}
	return n
}

// charge settles the GPU time of an attempt that is over.
func (n *Night) charge(d *Daily, now int64) {
	had := Share{d.Job.ID.User, now - d.Started}
	n.Spent += n.Cost(d.Price, had.Millis)
	if d.State == Yielding && d.Tries == 1 { // once only: its owner can stop it with a job of their own
		return
	}
	n.Shares = slices.Clone(n.Shares)
	if i := slices.IndexFunc(n.Shares, func(s Share) bool { return s.User == had.User }); i >= 0 {
		n.Shares[i].Millis += had.Millis
	} else {
		n.Shares = append(n.Shares, had)
	}
}
