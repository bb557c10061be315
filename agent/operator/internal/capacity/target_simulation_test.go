package capacity_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/deploy/test/race"
)

var comparedDays = flag.Uint64("compare", 0, "number of days on which to compare target waits with fixed numbers of machines")

// rentingPlan is the timetable's number of machines, with a maximum of three.
type rentingPlan struct {
	machines      int64
	target, setup time.Duration
}

// taughtDays sums up days of teaching.
type taughtDays struct {
	waits        []time.Duration // include the job's own model load
	machineHours float64
	rentals      int
	atLunch      int // the most machines that were left 25 minutes into lunch
}

func (d *taughtDays) wait(percentile int) time.Duration {
	slices.Sort(d.waits)
	return d.waits[len(d.waits)*percentile/100]
}

// inExercise leaves out the lectures at 09:00, 11:15, 13:30 and 15:30, and lunch at 12:30.
func inExercise(now time.Time) bool {
	clock := now.UTC().Format("15:04")
	return slices.ContainsFunc([][2]string{{"09:45", "11:15"}, {"11:45", "12:30"}, {"14:15", "15:30"}, {"16:00", "16:50"}}, func(span [2]string) bool {
		return span[0] <= clock && clock < span[1]
	})
}

// participant queues one job during an exercise, waits for it, and then thinks.
type participant struct {
	model        string
	run          time.Duration
	queued, next time.Time
}

// teach plays a class of twenty from 09:00 to 17:00. Half of the jobs are videos of 60 to 120 s and
// half are images of 5 to 30 s. Switching between their models takes 40 s.
func (d *taughtDays) teach(t *testing.T, seed uint64, plan rentingPlan) {
	const resolution = 5 * time.Second
	synctest.Test(t, func(t *testing.T) {
		w, random := newWorkshop(t, seed, state.Level), rand.New(rand.NewPCG(seed, 3))
		seconds := func(low, high int) time.Duration { return time.Duration(low+random.IntN(high-low+1)) * time.Second }
		people := map[cluster.User]*participant{}
		w.mode, w.joinTime = policy.Fair, plan.setup-2*time.Minute // the mock boots for two minutes first
		w.timeOn = func(g *gpu, id jobs.ID) time.Duration {
			p, load := people[id.User], time.Duration(0)
			if g.model != p.model {
				g.model, load = p.model, 40*time.Second
			}
			d.waits = append(d.waits, time.Since(p.queued)+load)
			p.next = time.Now().Add(load + p.run + seconds(150, 450))
			return load + p.run
		}
		w.turnOn(operations.RentingSettings{Types: []string{h100}, TargetWait: int64(plan.target.Seconds())})
		w.planClass("09:00", "17:00", plan.machines)
		w.until("09:00")
		for now := time.Now(); now.Before(at("17:15")); now = time.Now() {
			for i := range 20 {
				user := cluster.User(fmt.Sprint("user", i))
				p := people[user]
				switch {
				case p != nil && p.next.IsZero(): // their job is waiting
				case !inExercise(now):
					people[user] = &participant{next: now.Add(seconds(5, 300))}
					if p != nil && p.next.After(now.Add(resolution)) {
						people[user] = p
					}
				case !now.Before(p.next):
					*p = participant{model: "ltx", run: 15 * seconds(4, 8), queued: now}
					if random.IntN(2) == 0 {
						p.model, p.run = "flux", []time.Duration{5, 10, 15, 20, 30}[random.IntN(5)]*time.Second
					}
					job := w.newJob()
					job.ID.User, job.Form, job.Models = user, p.model, []string{p.model}
					w.commit(&job)
				}
			}
			if now.Equal(at("12:55")) {
				d.atLunch = max(d.atLunch, len(w.mock.Live()))
			}
			if now.Second()%15 == 0 {
				w.tick(resolution)
				continue
			}
			w.work()
			time.Sleep(resolution)
		}
		w.wantNothingLeft()
		for _, in := range w.mock.Instances() {
			d.machineHours, d.rentals = d.machineHours+in.Ended.Sub(in.Created).Hours(), d.rentals+1
		}
	})
}

func TestTargetWaitFollowsAClassDay(t *testing.T) {
	race.SkipSlow(t)
	var d taughtDays
	d.teach(t, 1, rentingPlan{machines: 1, target: time.Minute, setup: 4 * time.Minute})
	// Three machines would be billed for 25 hours, and one would leave people waiting for 12 minutes.
	if d.machineHours > 21 || d.wait(50) > 4*time.Minute || d.atLunch != 1 || d.rentals > 14 {
		t.Errorf("%.1f machine-hours in %d rentals, %d machines at lunch, and a median wait of %s", d.machineHours, d.rentals, d.atLunch, d.wait(50))
	}
	if *comparedDays > 0 {
		compareRentingPlans(t, *comparedDays)
	}
}

func compareRentingPlans(t *testing.T, days uint64) {
	plans := []rentingPlan{{1, 0, 4 * time.Minute}, {2, 0, 4 * time.Minute}, {3, 0, 4 * time.Minute}}
	for _, setup := range []time.Duration{4 * time.Minute, 15 * time.Minute} {
		plans = append(plans, rentingPlan{1, time.Minute, setup}, rentingPlan{1, 3 * time.Minute, setup}, rentingPlan{2, time.Minute, setup})
	}
	for _, plan := range plans {
		var d taughtDays
		for seed := range days {
			d.teach(t, seed+1, plan)
		}
		n := float64(days)
		fmt.Printf("renting timetable=%d target=%s setup=%s median_wait=%.0fs p95_wait=%.0fs jobs=%.0f machine_hours=%.1f rentals=%.1f at_lunch=%d\n",
			plan.machines, plan.target, plan.setup, d.wait(50).Seconds(), d.wait(95).Seconds(), float64(len(d.waits))/n, d.machineHours/n, float64(d.rentals)/n, d.atLunch)
	}
}
