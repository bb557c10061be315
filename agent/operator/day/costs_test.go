package day_test

import (
	"cmp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestHourlyCostIncludesAMachineThatIsBeingSetUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.rent("gpu1")
		machines, silent := s.Machines, time.Duration(0)
		s.Machines = func() []world.Machine {
			all := machines()
			all[0].Workers = []status.Worker{{ID: "gpu1/0", State: reports.WorkerSetUp}}
			all[0].Here, all[0].Seen = silent <= reports.Fresh, world.Now()-silent.Milliseconds()
			return all
		}
		time.Sleep(time.Minute)
		s.must("", s.money.Round(t.Context()))
		for _, step := range []struct {
			silent time.Duration
			hourly int64
		}{{0, price.Hour}, {30 * time.Second, price.Hour}, {2 * time.Minute, 0}} {
			silent = step.silent
			if c := s.costs(); c.Spent["EUR"] == 0 || c.Hour["EUR"] != step.hourly {
				t.Errorf("silent for %s: spent %v at %v per hour, want %d per hour", silent, c.Spent, c.Hour, step.hourly)
			}
		}
	})
}

func TestADaysTimeLeavesOutItsVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		var rentals []operations.Rental
		for _, key := range []cluster.NodeID{"gpu1", operations.ChargePrefix + "instance/a", operations.ChargePrefix + "volume/b"} {
			rentals = append(rentals, operations.Rental{Node: key, Name: string(key), Price: price, From: at("08:00"), Until: at("09:00")})
		}
		s.must("", s.Commit(t.Context(), &operations.Meter{Rentals: rentals}))
		if days := s.costs().Days; len(days) != 1 || days[0].Millis != 2*time.Hour.Milliseconds() || days[0].Cost["EUR"] != 3*price.Hour {
			t.Errorf("got %+v, want two hours at the cost of all three", days)
		}
	})
}

func TestForecastDoesNotTakeAReservedMachineForAGPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.rent("gpu1")
		s.must("", s.money.Round(t.Context()))
		time.Sleep(time.Minute)
		s.rent("cpu")
		s.must("", s.Commit(cluster.ActedBy(t.Context(), "admin"), &state.SetPaidOnly{Node: "cpu", Worker: "cpu/0"}))
		s.must("", s.money.Round(t.Context()))
		s.order(status.Order{Verb: "cost/price", Name: "cpu", Amount: "0.10 EUR"})
		s.order(status.Order{Verb: "timetable/day", At: at("09:00"), Until: at("17:00"), N: 2})
		// Both stay from 08:00 to 17:00, at 2.10 EUR. The second GPU costs 2 EUR from 08:30.
		if got := s.costs().Forecast["EUR"]; (got-35_900_000)/1e5 != 0 {
			t.Errorf("the forecast is %d millionths of a euro, want 35.90 EUR", got)
		}
	})
}

func TestDisputedOutageIsPostponedButNeverErased(t *testing.T) {
	for name, c := range map[string]struct{ disputed, leaves bool }{
		"a real outage":                  {},
		"the machine's clock is behind":  {disputed: true},
		"it leaves while it is disputed": {disputed: true, leaves: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t)
				s.rent("gpu1")
				machines, disputed, left := s.Machines, c.disputed, int64(0)
				s.Machines = func() []world.Machine {
					all := machines()
					all[0].ClockDisputed, all[0].Here, all[0].Seen = disputed, left == 0, cmp.Or(left, world.Now())
					return all
				}
				meter := func(after time.Duration, wantEuros int64) {
					t.Helper()
					time.Sleep(after)
					s.must("", s.money.Round(t.Context()))
					if got := s.costs().Spent["EUR"] / 1e6; got != wantEuros {
						t.Errorf("%d EUR is spent, want %d", got, wantEuros)
					}
				}
				meter(0, 0)
				for i := range int64(3) { // While the server runs, the machine's clock makes no difference.
					meter(10*time.Minute, (i+1)/3)
				}
				meter(11*time.Hour, map[bool]int64{true: 1, false: 23}[c.disputed])
				if c.leaves {
					left = world.Now()
					meter(time.Hour, 1)
				}
				disputed = false
				meter(0, 23)
			})
		})
	}
}
