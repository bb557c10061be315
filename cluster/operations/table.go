// Package operations is the table of what it takes to run a workshop beside its jobs: the software of the
// GPU machines, the last rehearsal, the timetable, and money. It promises that of two changes made from the
// same revision one is refused, and that what was spent outlives machines and jobs. It refuses to act:
// package agent/operator does.
package operations

import (
	"reflect"

	"github.com/ahelme/comfyume/cluster"
)

// Table holds the rows and is its own snapshot. Its lists are replaced, never changed, so a copy can be
// read without a lock. Times are milliseconds since 1970, money is micro-units.
type Table struct {
	Software  Software  `cbor:"1,keyasint,omitzero"`
	Rehearsal Rehearsal `cbor:"2,keyasint,omitzero"`
	Timetable Timetable `cbor:"3,keyasint,omitzero"`
	Ledger    Ledger    `cbor:"4,keyasint,omitzero"`
	Renting   Renting   `cbor:"5,keyasint,omitzero"`
	Releases  Releases  `cbor:"20,keyasint,omitzero"`
}

// The kinds of level 7.
const (
	KindSetSoftware cluster.Kind = 900 + iota
	KindSetRehearsal
	KindSetTimetable
	KindSetBudget
	KindMeter
)

// SetSoftware replaces the software. Like SetRehearsal and SetTimetable it is refused, with Conflict, unless
// it carries the Revision that the table has.
type SetSoftware struct {
	Software Software `cbor:"1,keyasint"`
	Deed     Deed     `cbor:"2,keyasint,omitempty"`
	Name     string   `cbor:"3,keyasint,omitempty"` // what the deed was about
}

// SetRehearsal replaces the rehearsal.
type SetRehearsal struct{ Rehearsal }

// SetTimetable replaces the timetable.
type SetTimetable struct{ Timetable }

// SetBudget replaces the budget.
type SetBudget struct{ Budget }

// Meter enters rentals, each in the place of the one with its Node and From.
type Meter struct {
	Rentals []Rental `cbor:"1,keyasint"`
}

// Kind of SetSoftware.
func (SetSoftware) Kind() cluster.Kind { return KindSetSoftware }

// Kind of SetRehearsal.
func (SetRehearsal) Kind() cluster.Kind { return KindSetRehearsal }

// Kind of SetTimetable.
func (SetTimetable) Kind() cluster.Kind { return KindSetTimetable }

// Kind of SetBudget.
func (SetBudget) Kind() cluster.Kind { return KindSetBudget }

// Kind of Meter.
func (Meter) Kind() cluster.Kind { return KindMeter }

// Plan checks a command without touching the table and returns the change to make, which cannot fail.
func (t *Table) Plan(cmd cluster.Command) (func(), error) {
	switch c := cmd.(type) {
	case *SetSoftware:
		return func() { t.Software = c.Software; t.Software.Revision++ }, same(t.Software.Revision, c.Software.Revision)
	case *SetRehearsal:
		return func() { t.Rehearsal = c.Rehearsal; t.Rehearsal.Revision++ }, same(t.Rehearsal.Revision, c.Revision)
	case *SetTimetable:
		return func() { t.Timetable = c.Timetable; t.Timetable.Revision++ }, same(t.Timetable.Revision, c.Revision)
	case *SetBudget:
		return func() { t.Ledger.Budget = c.Budget }, nil
	case *Meter:
		return func() { t.Ledger.Enter(c.Rentals...) }, nil
	case *PinRelease:
		return t.planPin(c)
	case *UnpinRelease:
		return t.planUnpin(c)
	case *SetRenting:
		return func() { t.Renting.Settings = c.RentingSettings }, nil
	case *PutRented:
		return t.Renting.planPut(c.Rented)
	case *SetRentCheck:
		return func() { t.Renting.Check = c.RentCheck; t.Renting.Check.Revision++ }, same(t.Renting.Check.Revision, c.Revision)
	case *SetBlockedJobs:
		return func() { t.Renting.Blocked = c.BlockedJobs }, nil
	case *SetManagedDeployment:
		return func() { t.Renting.Managed = c.ManagedDeployment }, nil
	case *SetScaled:
		return func() { t.Renting.Scaled = c.Deployment }, nil
	case *SetZeroBudget:
		return func() { t.Ledger.Budget = Budget{Currency: c.Currency, From: c.From, Zero: true} }, nil
	case *SetDisplayRate:
		return func() { t.Ledger.Display = c.DisplayRate }, nil
	}
	return nil, cluster.Errorf(cluster.Internal, "not an operations command")
}

func same(have, given int64) error {
	if have != given {
		return cluster.Errorf(cluster.Conflict, "Someone else changed this at the same time. Try again.")
	}
	return nil
}

// Digest adds everything to d. An empty table adds nothing: older builds have none.
func (t *Table) Digest(d *cluster.Digest) {
	if !reflect.ValueOf(*t).IsZero() {
		d.Row("operations").Value(t)
	}
}
