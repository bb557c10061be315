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
