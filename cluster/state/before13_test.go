package state_test

import (
	"reflect"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestRentalDetailsWaitForTheirLevel(t *testing.T) {
	for _, c := range []struct{ full, older cluster.Command }{
		{
			&operations.SetRenting{RentingSettings: operations.RentingSettings{On: true, Image: "24.04.cuda13.0", TargetWait: 180}},
			&operations.SetRenting{RentingSettings: operations.RentingSettings{On: true}},
		},
		{
			&operations.PutRented{Rented: operations.Rented{Name: "a", Failure: "no CUDA", Log: "error 304"}},
			&operations.PutRented{Rented: operations.Rented{Name: "a"}},
		},
		{
			&operations.SetBudget{Budget: operations.Budget{Amount: 2, Currency: "EUR", EnteredAmount: 3, EnteredCurrency: "AUD"}},
			&operations.SetBudget{Budget: operations.Budget{Amount: 2, Currency: "EUR"}},
		},
		{
			&catalogue.Put{Model: catalogue.Model{Sources: []catalogue.Source{{Link: "l", NeedsProof: true}}}},
			&catalogue.Put{Model: catalogue.Model{Sources: []catalogue.Source{{Link: "l"}}}},
		},
	} {
		for level, want := range map[uint32]cluster.Command{state.RentalDetailsLevel - 1: c.older, state.RentalDetailsLevel: c.full} {
			m := state.New(quiet())
			if _, err := apply(t, m, &state.SetLevel{Level: level}, ""); err != nil {
				t.Fatal(err)
			}
			if got := m.Fit(c.full); !reflect.DeepEqual(got, want) {
				t.Errorf("level %d: got %+v, want %+v", level, got, want)
			}
		}
	}
}
