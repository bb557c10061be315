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

// TestFloodCostsOthersNoMoreThanWithNarrowBounds allows the flooder more than an equal share, because
// the other users do not use their full shares while they are thinking.
func TestFloodCostsOthersNoMoreThanWithNarrowBounds(t *testing.T) {
	const seeds = 5
	type outcome struct{ flooder, least, done, median, p95, longest int64 } // sums over the seeds, except longest
	for _, flood := range []sim.Work{{Model: "image", Run: 10_000}, {Model: "video", Run: 90_000}, {Model: "own", Run: 10_000}} {
		s := overloaded()
		s.People[0] = sim.Person{Name: "flooder", Batch: 500, Work: []sim.Work{flood}}
		measure := func(b policy.Bounds) (o outcome) {
			for seed := range uint64(seeds) {
				all := playFair(s, seed, b)
				rendered := map[cluster.User]int64{} // without model loads, which are of no use to anyone
				for _, j := range all {
					if j.Ended >= 0 {
						rendered[j.User] += j.Work.Run
					}
				}
				f := sim.Judge(s, all)
				least, _ := spread(s.People[1:], rendered)
				o = outcome{o.flooder + gpuTime(all)["flooder"], o.least + least, o.done + f.Done, o.median + f.P50, o.p95 + f.P95, max(o.longest, f.Longest)}
			}
			return o
		}
		got, narrow := measure(policy.Bounds{}), measure(policy.NarrowBounds())
		if equal := seeds * s.Length / 20; got.flooder > max(narrow.flooder, equal*5/4) {
			t.Errorf("%v: the flooder had %d ms, %d with the narrow bounds, and an equal share is %d", flood, got.flooder, narrow.flooder, equal)
		}
		if got.least < narrow.least || got.done < narrow.done || got.median > narrow.median || got.p95 > narrow.p95 || got.longest > 1700_000 {
			t.Errorf("%v: the others had %+v, and %+v with the narrow bounds", flood, got, narrow)
		}
	}
}

// spread returns the least and the most GPU time that any of the people had.
func spread(people []sim.Person, had map[cluster.User]int64) (least, most int64) {
	least = had[people[0].Name]
	for _, p := range people {
		least, most = min(least, had[p.Name]), max(most, had[p.Name])
	}
	return least, most
}

// TestSharesAreNoLessEqualUnderOverload gives half the people a large batch of videos, and half one of images.
func TestSharesAreNoLessEqualUnderOverload(t *testing.T) {
	for _, n := range []int{10, 12, 14, 16, 20} {
		s := overloaded()
		s.People = s.People[:n]
		for i := range s.People {
			p, kind := &s.People[i], i%2*5+i/2%5
			p.Batch, p.Loop, p.Work = 300, false, p.Work[kind:kind+1]
		}
		least, most := spread(s.People, gpuTime(playFair(s, 0, policy.Bounds{})))
		narrowLeast, narrowMost := spread(s.People, gpuTime(playFair(s, 0, policy.NarrowBounds())))
		if least < narrowLeast || most > narrowMost {
			t.Errorf("%d people: GPU time ranges from %d to %d ms, and from %d to %d ms with the narrow bounds", n, least, most, narrowLeast, narrowMost)
		}
	}
}

// forecastError compares the end that each job was given when it was queued with its real end. It returns
// the median error and the fraction within a factor of two, for ten seeds that the scheduler was not tuned on.
func forecastError(c sim.Class) (median, near float64) {
	var off []float64
	for seed := range uint64(10) {
		for _, j := range sim.Run(sim.Config{Scenario: c.Scenario(), Mode: policy.Fair, Seed: 101 + seed, Stage: staging, Forecast: true}) {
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
	return off[len(off)/2], near / float64(len(off))
}

// TestForecastHolds allows more on several GPUs, where the bounds are mostly narrow: later arrivals
// who have had less GPU time go first, and waits are short compared with how much run times vary.
func TestForecastHolds(t *testing.T) {
	for _, tt := range []struct {
		models, gpus int
		median, near float64
	}{{2, 1, 0.125, 0.95}, {4, 1, 0.125, 0.95}, {2, 2, 0.27, 0.83}, {2, 3, 0.23, 0.88}} {
		c := sim.Class{Models: tt.models, GPUs: tt.gpus, Switch: 40}
		median, near := forecastError(c)
		t.Logf("eta %s median_error=%.3f within_2=%.3f", c, median, near)
		if median > tt.median || near < tt.near {
			t.Errorf("%s: want a median error of at most %.3f, and %.2f within a factor of 2", c, tt.median, tt.near)
		}
	}
}
