package sim_test

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/policy/sim"
)

// overloaded is a class that one GPU can't keep up with.
func overloaded() sim.Scenario { return sim.Class{Models: 2, GPUs: 1, Switch: 40}.Scenario() }

func playFair(s sim.Scenario, seed uint64, b policy.Bounds) []sim.Job {
	return sim.Run(sim.Config{Scenario: s, Mode: policy.Fair, Seed: seed + 1, Stage: staging, Bounds: b})
}

func TestBoundsStayNarrowWithNothingToSave(t *testing.T) {
	for name, c := range map[string]sim.Class{
		"one model":      {Models: 1, GPUs: 1, Switch: 40},
		"free switching": {Models: 2, GPUs: 1},
		"enough GPUs":    {Models: 2, GPUs: 3, Switch: 40},
	} {
		for seed := range uint64(5) {
			if !slices.Equal(playFair(c.Scenario(), seed, policy.Bounds{}), playFair(c.Scenario(), seed, policy.NarrowBounds())) {
				t.Errorf("%s, seed %d: the schedule differs from that of the narrow bounds", name, seed+1)
			}
		}
	}
}

// gpuTime sums each user's finished jobs, including their model loads.
func gpuTime(all []sim.Job) map[cluster.User]int64 {
	had := map[cluster.User]int64{}
	for _, j := range all {
		if j.Ended >= 0 {
			had[j.User] += j.Ended - j.Started
		}
	}
	return had
}

func TestFloodOfOneModelStarvesNobody(t *testing.T) {
	for _, flood := range []sim.Work{{Model: "image", Run: 10_000}, {Model: "video", Run: 90_000}, {Model: "own", Run: 10_000}} {
		s := overloaded()
		s.People[0] = sim.Person{Name: "flooder", Batch: 500, Work: []sim.Work{flood}}
		for seed := range uint64(3) {
			all := playFair(s, seed, policy.Bounds{})
			longest, had := sim.Judge(s, all).Longest, gpuTime(all)["flooder"]
			if equal := s.Length / 20; longest > 35*60_000 || had > 2*equal {
				t.Errorf("%v, seed %d: the others waited up to %d ms, and the flooder had %d ms where an equal share is %d", flood, seed+1, longest, had, equal)
			}
		}
	}
}

func TestSharesAreNoLessEqualUnderOverload(t *testing.T) {
	s := overloaded()
	for i := range s.People {
		p := &s.People[i]
		p.Batch, p.Loop, p.Work = 120, false, p.Work[i%10:i%10+1]
	}
	spread := func(b policy.Bounds) (least, most int64) {
		had := gpuTime(playFair(s, 0, b))
		least = s.Length
		for _, p := range s.People {
			least, most = min(least, had[p.Name]), max(most, had[p.Name])
		}
		return least, most
	}
	least, most := spread(policy.Bounds{})
	narrowLeast, narrowMost := spread(policy.NarrowBounds())
	if least < narrowLeast || most > narrowMost {
		t.Errorf("GPU time ranges from %d to %d ms, and from %d to %d ms with the narrow bounds", least, most, narrowLeast, narrowMost)
	}
}

// TestForecastHoldsUnderOverload allows for later arrivals, who go first if they have had less GPU time.
func TestForecastHoldsUnderOverload(t *testing.T) {
	var off []float64
	near := 0
	for seed := range uint64(5) {
		for _, j := range sim.Run(sim.Config{Scenario: overloaded(), Mode: policy.Fair, Seed: seed + 1, Stage: staging, Forecast: true}) {
			if j.Ended < 0 || j.Expected == 0 || j.Arrived < 300_000 {
				continue
			}
			got, want := float64(j.Expected-j.Arrived), float64(j.Ended-j.Arrived)
			off = append(off, max(got-want, want-got)/want)
			if got <= 2*want && want <= 2*got {
				near++
			}
		}
	}
	slices.Sort(off)
	t.Logf("eta jobs=%d median_error=%.2f within_2=%.2f", len(off), off[len(off)/2], float64(near)/float64(len(off)))
	if off[len(off)/2] > 0.25 || near*100 < len(off)*85 {
		t.Errorf("of %d forecasts the median is off by %.0f%%, and %d are within a factor of 2", len(off), 100*off[len(off)/2], near)
	}
}
