package day_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// Daylight saving ended in Sydney on 26 March 2000, which made that day 25 hours long.
func TestCostDaysAreThoseOfTheWorkshop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		from := time.Date(2000, time.March, 25, 7, 0, 0, 0, time.UTC) // 18:00 in Sydney
		rental := operations.Rental{Node: "gpu1", Name: "gpu1", Price: price, From: from.UnixMilli(), Until: from.Add(38 * time.Hour).UnixMilli()}
		s.must("", s.Commit(t.Context(), &operations.Meter{Rentals: []operations.Rental{rental}}))
		const newYork = -5 * 3600 // the requester's offset
		days := func() (out []string) {
			var p status.Plan
			s.money.Show(&p, status.Order{Zone: newYork})
			for _, d := range p.Costs.Days {
				out = append(out, fmt.Sprintf("%s %dh %s", d.Name, d.Millis/3_600_000, d.Cost))
			}
			return out
		}
		if got, want := days(), []string{"2000-03-25 22h 44.00 EUR", "2000-03-26 16h 32.00 EUR"}; !slices.Equal(got, want) {
			t.Errorf("without a time zone: got %q, want %q", got, want)
		}

		s.must("", s.Commit(cluster.ActedBy(t.Context(), "admin"), &state.SetOption{Key: state.OptionTimeZone, Value: "Australia/Sydney"}))
		if got, want := days(), []string{"2000-03-25 6h 12.00 EUR", "2000-03-26 25h 50.00 EUR", "2000-03-27 7h 14.00 EUR"}; !slices.Equal(got, want) {
			t.Errorf("in Sydney: got %q, want %q", got, want)
		}
		s.order(status.Order{Verb: "cost/budget", Amount: "100 EUR", Zone: newYork})
		if got, want := s.costs().Budget.From, at("00:00")-(11*time.Hour).Milliseconds(); got != want {
			t.Errorf("the budget counts from %d, want midnight in Sydney, %d", got, want)
		}
	})
}
