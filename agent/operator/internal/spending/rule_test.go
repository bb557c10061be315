package spending_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	hour = 3_600_000
	euro = 1_000_000
)

var price = jobs.Price{Hour: 2 * euro, Currency: "EUR"}

// outlook has storage for 0.10 EUR an hour, and a class of two machines from hour 10 to hour 14. With their
// release, they cost 17 EUR, and the storage until then 1.425.
func outlook(budget, balance int64) spending.Outlook {
	return spending.Outlook{
		Ledger:   operations.Ledger{Budget: operations.Budget{Amount: budget, Currency: "EUR"}},
		Settings: operations.RentingSettings{On: true, MaxMachines: 3},
		Balance:  spending.Balance{Currency: "EUR", Amount: balance, Standing: euro / 10},
		Classes:  []operations.Class{{From: 10 * hour, Until: 14 * hour, Machines: 2}},
		Standing: status.Sums{"EUR": euro / 10}, Unit: price, ExtraPrice: price,
	}
}

func TestEachPurposeStopsAtItsLimit(t *testing.T) {
	ignored, unreadable, night := outlook(100*euro, 0), outlook(100*euro, 0), outlook(30*euro, 100*euro)
	ignored.Balance.Ignored, unreadable.Balance = true, spending.Balance{}
	night.Night = operations.Class{From: 15 * hour, Until: 20 * hour, Machines: 1}
	for name, c := range map[string]struct {
		spending.Outlook
		class, practice error
	}{
		"plenty":                     {outlook(100*euro, 100*euro), nil, nil},
		"no budget":                  {outlook(euro/2, 100*euro), spending.BudgetSpent, spending.BudgetSpent},
		"a budget for half a class":  {outlook(9*euro, 100*euro), nil, spending.BudgetReserved},
		"nothing for a last job":     {outlook(23*euro, 100*euro), nil, spending.BudgetReserved},
		"just enough to practise":    {outlook(24*euro, 100*euro), nil, nil},
		"a night without renders":    {night, nil, spending.BudgetReserved},
		"only the reserve":           {outlook(100*euro, 15*euro), spending.BalanceLow, spending.BalanceLow},
		"a balance for half a class": {outlook(100*euro, 16*euro), nil, spending.BalanceReserved},
		"an override":                {ignored, nil, nil},
		"an unreadable balance":      {unreadable, nil, nil},
	} {
		for purpose, want := range map[spending.Purpose]error{spending.Timetable: c.class, spending.Practice: c.practice} {
			if got := c.Check(purpose, price, euro); !errors.Is(got, want) {
				t.Errorf("%s, purpose %d: got %v, want %v", name, purpose, got, want)
			}
		}
	}
}

func TestTopUpNamesTheTimeAndTheAmount(t *testing.T) {
	// Four days cost 9.60, the last jobs 9 and the storage before class 1. That leaves 8.20 for two hours.
	missing, stopsAt := outlook(100*euro, 27_800_000).TopUp()
	if missing != 9_225_000 || stopsAt != 12*hour {
		t.Errorf("got %d at %.2f hours, want 9.225 EUR at 12", missing, float64(stopsAt)/hour)
	}
	if missing, stopsAt = outlook(100*euro, 27_800_000+missing).TopUp(); missing != 0 || stopsAt != 0 {
		t.Errorf("after the top-up: got %d at %d", missing, stopsAt)
	}
}

func TestAnAllowedMachineIsNotReleasedAtOnce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		o, purpose := outlook(1+r.Int64N(60*euro), r.Int64N(60*euro)), spending.Purpose(r.IntN(5))
		for range r.IntN(3) {
			o = o.With(spending.Machine{Price: price, Until: r.Int64N(2) * hour, Extra: r.IntN(3) == 0})
		}
		after := o.With(spending.Machine{Price: price})
		if o.Check(purpose, price, euro/2) == nil && (after.Unfunded(purpose) > 0 || after.Allowance(purpose) < 0) {
			t.Fatalf("purpose %d would rent and release in turn: %+v", purpose, o)
		}
	}
}
