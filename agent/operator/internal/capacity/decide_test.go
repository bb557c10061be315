package capacity

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestDecide(t *testing.T) {
	const now = 100 * hour
	on := operations.RentingSettings{On: true, MaxMachines: 3}
	rented := func(name string, idle int64) Machine {
		return Machine{Name: name, Kind: Rented, Hourly: 2e6, Available: true, Busy: idle == 0, Requested: now - 9*hour, IdleSince: now - idle}
	}
	for name, c := range map[string]struct {
		Situation
		want string
	}{
		"the owner's GPU is back":        {Situation{InClass: true, ClassMachines: 1, Machines: []Machine{{Name: "own", Available: true}, rented("a", hour)}}, "[] [{a idle}]"},
		"the admin's displaces none":     {Situation{InClass: true, ClassMachines: 1, Machines: []Machine{rented("a", hour), {Name: "b", Kind: Rented, KeepUntil: now + 1}}}, "[{b admin} {a class}] []"},
		"paused by the admin":            {Situation{Jobs: 1, Machines: []Machine{{Name: "a", Kind: Rented, DrainedBy: "admin"}}}, "[{ jobs}] [{a idle}]"},
		"one is still setting up":        {Situation{InClass: true, ClassMachines: 1, Machines: []Machine{{Name: "b", Kind: Rented, Available: true, Busy: true, SettingUp: true}, rented("a", hour)}}, "[{a class} {b jobs}] []"},
		"nothing to do":                  {Situation{}, "[] []"},
		"a long queue":                   {Situation{Jobs: 40}, "[{ jobs}] []"},
		"jobs and the owner's GPU":       {Situation{Jobs: 2, Machines: []Machine{{Name: "own", Available: true}}}, "[] []"},
		"class above the limit":          {Situation{InClass: true, ClassMachines: 5}, "[{ class} { class} { class}] []"},
		"lunch":                          {Situation{InClass: true, ClassMachines: 1, Machines: []Machine{rented("a", hour)}}, "[{a class}] []"},
		"leaving machines count":         {Situation{InClass: true, ClassMachines: 3, Machines: []Machine{{Kind: Rented, Leaving: true}, rented("a", 0)}}, "[{a class} { class}] []"},
		"jobs left after class":          {Situation{EndedAt: now, Jobs: 3, Machines: []Machine{rented("a", 0)}}, "[] [{a class-ended}]"},
		"overnight keeps the busy one":   {Situation{EndedAt: now, OvernightDue: true, Machines: []Machine{rented("a", minute), rented("b", 0)}}, "[{b overnight}] [{a class-ended}]"},
		"idle":                           {Situation{Machines: []Machine{rented("a", 4*minute), rented("b", 5*minute)}}, "[{a jobs}] [{b idle}]"},
		"kept by the admin":              {Situation{EndedAt: now, Machines: []Machine{{Name: "a", Kind: Rented, KeepUntil: now + 1}}}, "[{a admin}] []"},
		"a broken adopted machine":       {Situation{Jobs: 1, Machines: []Machine{{Name: "a", Kind: Rented, Adopted: true, Unusable: true, KeepUntil: now + 1}}}, "[{a admin} { jobs}] []"},
		"the balance sheds the idle one": {Situation{InClass: true, ClassMachines: 2, Unfunded: 1, Machines: []Machine{rented("a", hour), rented("b", 0)}}, "[{b class} { class}] [{a balance}]"},
		"practice has had its share":     {Situation{Jobs: 1, OnlyClassMoney: true, Machines: []Machine{rented("a", 0)}}, "[{ jobs}] [{a reserved}]"},
		"the budget outranks all":        {Situation{BudgetSpent: true, InClass: true, Machines: []Machine{{Name: "a", Kind: Rented, KeepUntil: now + 1}}}, "[] [{a budget}]"},
	} {
		c.Now, c.Renting = now, on
		d := Decide(c.Situation)
		if got := fmt.Sprint(d.Wanted, " ", d.Release); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestDecisionsKeepToTheLimits(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	yes := func() bool { return r.IntN(2) == 0 }
	for range 3000 {
		s := Situation{
			Now: 10 * minute, InClass: yes(), ClassMachines: r.IntN(5), EndedAt: r.Int64N(2) * minute, Jobs: r.IntN(9), OvernightDue: yes(),
			BudgetSpent: yes(), Renting: operations.RentingSettings{On: yes(), MaxMachines: 1 + r.Int64N(4)},
		}
		billed, active := 0, map[string]bool{}
		for i := range r.IntN(6) {
			m := Machine{Name: fmt.Sprint("m", i), Kind: Kind(r.IntN(4)), Available: yes(), Busy: yes(), Leaving: yes(), KeepUntil: r.Int64N(20 * minute)}
			s.Machines = append(s.Machines, m)
			if m.Kind == Rented {
				billed++
				active[m.Name] = !m.Leaving
			}
		}
		d, added := Decide(s), 0
		for _, c := range append(d.Wanted, d.Release...) {
			if c.Name == "" {
				added++
			} else if !active[c.Name] || c.Reason == "" {
				t.Fatalf("%+v is not an active rented machine, is listed twice or has no reason: %+v", c, s)
			}
			active[c.Name] = false
		}
		forbidden := s.BudgetSpent || !s.Renting.On
		if added > 0 && billed+added > int(s.Renting.MaxMachines) || forbidden && len(d.Wanted) > 0 || s.BudgetSpent && (d.Wake > 0 || d.Hold) {
			t.Fatalf("%+v leads to %+v", s, d)
		}
	}
}

func TestDeploymentsNeverExceedTheMaximum(t *testing.T) {
	renting := operations.Renting{Settings: operations.RentingSettings{MaxMachines: 3}}
	for existing, allowed := range []bool{true, true, true, false, false} {
		if err := checkDeploymentRoom(renting, operations.RentalHistoryLevel, existing); (err == nil) != allowed {
			t.Errorf("with %d of 3 deployments: got %v", existing, err)
		}
	}
}
