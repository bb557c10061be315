package day_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestHourlyCostIncludesAMachineThatIsBeingSetUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.rent("gpu1")
		machines := s.Machines
		s.Machines = func() []world.Machine {
			all := machines()
			all[0].Workers = []status.Worker{{ID: "gpu1/0", State: reports.WorkerSetUp}}
			return all
		}
		time.Sleep(time.Minute)
		if c := s.costs(); c.Spent["EUR"] == 0 || c.Hour["EUR"] != price.Hour {
			t.Errorf("spent %v at %v per hour, want %d per hour", c.Spent, c.Hour, price.Hour)
		}
	})
}
