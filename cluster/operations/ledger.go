package operations

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Ledger is what was spent.
type Ledger struct {
	Rentals []Rental    `cbor:"1,keyasint,omitempty"`
	Charges []Charge    `cbor:"2,keyasint,omitempty"`
	Budget  Budget      `cbor:"3,keyasint,omitzero"`
	Display DisplayRate `cbor:"4,keyasint,omitzero"`
}

// Bounds of the ledger; the oldest rows go.
const (
	MaxRentals = 5000
	MaxCharges = 20_000
)

const hour = 3_600_000

// Rental is a machine for as long as it is known to have been paid for.
type Rental struct {
	Node   cluster.NodeID `cbor:"1,keyasint"`
	Name   string         `cbor:"2,keyasint"`
	From   int64          `cbor:"3,keyasint"`
	Until  int64          `cbor:"4,keyasint"`
	Price  jobs.Price     `cbor:"5,keyasint"`
	Source Source         `cbor:"6,keyasint,omitempty"`
}

// Source is who said a price. The higher one is believed.
type Source uint8

// The sources.
const (
	ByMachine Source = iota
	ByProvider
	ByInstructor
)

// Charge is what one person's jobs cost that left a paid GPU in one hour. It is part of what rentals cost.
type Charge struct {
	User     cluster.User `cbor:"1,keyasint"`
	Hour     int64        `cbor:"2,keyasint"` // its beginning
	Currency string       `cbor:"3,keyasint"`
	Cost     int64        `cbor:"4,keyasint"`
	Millis   int64        `cbor:"5,keyasint"`
}

// Budget bounds what rentals may cost from a time on. Amount 0 is no bound, unless Zero is set.
type Budget struct {
	Amount   int64  `cbor:"1,keyasint,omitempty" json:"amount"`
	Currency string `cbor:"2,keyasint,omitempty" json:"currency"`
	From     int64  `cbor:"3,keyasint,omitempty" json:"from"`
	// Zero means that nothing may be spent. Below data format 13, only SetZeroBudget sets it.
	Zero bool `cbor:"4,keyasint,omitempty" json:"zero"`
	// EnteredAmount and EnteredCurrency hold the budget as the admin typed it, if Amount was converted from that.
	EnteredAmount   int64  `cbor:"5,keyasint,omitempty" json:"entered_amount,omitempty"`
	EnteredCurrency string `cbor:"6,keyasint,omitempty" json:"entered_currency,omitempty"`
}

// IsSet reports whether there is a budget.
func (b Budget) IsSet() bool { return b.Amount > 0 || b.Zero }

// Cost is that of its part between two times.
func (r Rental) Cost(from, until int64) int64 {
	span := max(0, min(r.Until, until)-max(r.From, from))
	return span/hour*r.Price.Hour + span%hour*r.Price.Hour/hour
}

// ExemptPrefix starts the key of a rental that is shown in the costs but not counted in this budget.
// A budget with another start date counts it.
func (b Budget) ExemptPrefix() string {
	return ChargePrefix + "exempt/" + strconv.FormatInt(b.From, 10) + "/"
}

// Used is how much of the budget is spent.
func (l Ledger) Used() (sum int64) {
	exempt := l.Budget.ExemptPrefix()
	for _, r := range l.Rentals {
		if r.Price.Currency == l.Budget.Currency && !strings.HasPrefix(string(r.Node), exempt) {
			sum += r.Cost(l.Budget.From, r.Until)
		}
	}
	return sum
}

// Spent reports whether there is a budget, and nothing left of it.
func (l Ledger) Spent() bool { return l.Budget.IsSet() && l.Used() >= l.Budget.Amount }

// Last is a machine's newest rental, the zero value if it has none.
func (l Ledger) Last(n cluster.NodeID) Rental {
	for _, r := range slices.Backward(l.Rentals) {
		if r.Node == n {
			return r
		}
	}
	return Rental{}
}

// ChargePrefix starts the key of a rental that is metered from Verda's lists and not as a machine.
const ChargePrefix = "verda/"

// ReplicaPrice returns the price of the newest container replica that Verda listed, or zero.
func (l Ledger) ReplicaPrice() jobs.Price {
	for _, r := range slices.Backward(l.Rentals) {
		if strings.HasPrefix(string(r.Node), ChargePrefix+"replica/") {
			return r.Price
		}
	}
	return jobs.Price{}
}

// Enter is what a Meter does.
func (l *Ledger) Enter(all ...Rental) {
	l.Rentals = slices.Clone(l.Rentals)
	for _, r := range all {
		if i := slices.IndexFunc(l.Rentals, func(o Rental) bool { return o.Node == r.Node && o.From == r.From }); i >= 0 {
			r.Until = max(r.Until, l.Rentals[i].Until)
			l.Rentals[i] = r
		} else {
			l.Rentals = append(l.Rentals, r)
		}
	}
	l.Rentals = l.Rentals[max(0, len(l.Rentals)-MaxRentals):]
}

// Left counts a machine up to its goodbye. One that is forgotten long after it went stays as it is.
func (l *Ledger) Left(n cluster.NodeID, now int64) {
	if r := l.Last(n); r.Node != "" && now-r.Until < 60_000 {
		r.Until = now
		l.Enter(r)
	}
}

// EndAt removes the time after now, which a wrong clock has metered. A rental that began then keeps its length.
func (l *Ledger) EndAt(now int64) {
	l.Rentals = slices.Clone(l.Rentals)
	for i, r := range l.Rentals {
		if r.From > now {
			l.Rentals[i].From = now - max(0, r.Until-r.From)
		}
		l.Rentals[i].Until = min(r.Until, now)
	}
}

// Charging makes a change to some jobs, and charges for each that leaves a paid GPU by it, done or not.
func (l *Ledger) Charging(t *jobs.Table, ids []jobs.ID, now int64, change func() any) any {
	onGPU := func(j jobs.Job) bool { return j.Price.Hour > 0 && j.State.Active() && j.Started > 0 && j.GpuDone == 0 }
	var before []jobs.Job
	for _, id := range ids {
		if j, _ := t.Job(id); onGPU(j) && !slices.ContainsFunc(before, func(o jobs.Job) bool { return o.ID == id }) {
			before = append(before, j)
		}
	}
	out := change()
	for _, was := range before {
		if j, _ := t.Job(was.ID); onGPU(j) {
			continue
		}
		c := Charge{User: was.ID.User, Hour: now - now%hour, Currency: was.Price.Currency}
		l.Charges = slices.Clone(l.Charges[max(0, len(l.Charges)+1-MaxCharges):])
		i := slices.IndexFunc(l.Charges, func(o Charge) bool { return o.Hour == c.Hour && o.User == c.User && o.Currency == c.Currency })
		if i < 0 {
			i, l.Charges = len(l.Charges), append(l.Charges, c)
		}
		l.Charges[i].Millis += now - was.Started
		l.Charges[i].Cost += Rental{From: was.Started, Until: now, Price: was.Price}.Cost(0, now)
	}
	return out
}
