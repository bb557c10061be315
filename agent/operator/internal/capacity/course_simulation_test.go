package capacity_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// course is a seeded course of weekly classes with a target wait, and a budget that covers its
// forecast. No machine fails, so only the budget can leave a class short of machines. It is judged
// by its own list of classes, and by the mock's instances and bill.
type course struct {
	*workshop
	random *rand.Rand

	classes  []courseClass
	nightEnd time.Time // of the overnight renders after the first class, if any
	budget   float64

	faults          map[string]string
	extras, leaders int
}

type courseClass struct {
	start, end time.Time
	machines   int
	busy       bool
}

// The ways in which a course can go wrong.
const (
	classStarved = "class_starved"
	overBudget   = "over_budget"
	wrongWarning = "wrong_warning"
)

func simulateCourse(t *testing.T, seed uint64) (c *course) {
	synctest.Test(t, func(t *testing.T) {
		c = &course{workshop: newWorkshop(t, seed, state.Level), random: rand.New(rand.NewPCG(seed, 4)), faults: map[string]string{}}
		c.setUp()
		for _, class := range c.classes {
			c.skipTo(class.start.Add(-31 * time.Minute))
			c.teach(class)
		}
		c.wantNothingLeft()
	})
	return c
}

func (c *course) between(low, high int) int { return low + c.random.IntN(high-low+1) }

func (c *course) fail(kind, format string, args ...any) {
	if c.faults[kind] == "" {
		c.faults[kind] = time.Now().UTC().Format("2 Jan 15:04:05 ") + fmt.Sprintf(format, args...)
	}
}

func (c *course) setUp() {
	c.mock.SetBalance(10_000)
	c.mock.AddSharedVolume("models", "FIN-01", 100*c.between(1, 10))
	if c.random.IntN(3) == 0 {
		c.mock.AddForeign("other", "CPU.4V.16G", time.Hour)
	}
	machines := c.between(1, 2)
	c.turnOn(operations.RentingSettings{
		Types: [][]string{{h100}, {h200}, {h100, h200}}[c.random.IntN(3)], Spot: c.random.IntN(4) == 0, Volume: "models",
		MaxMachines: int64(machines + c.between(1, 3)), TargetWait: int64(60 * c.between(1, 3)),
	})
	for week := range c.between(2, 5) {
		start := at("09:00").AddDate(0, 0, 7*week)
		class := courseClass{start: start, end: start.Add(time.Duration(c.between(1, 4)) * time.Hour), machines: c.between(1, machines), busy: week == 0 || c.random.IntN(4) > 0}
		c.planClassAfter(7*week, "09:00", class.end.UTC().Format("15:04"), int64(class.machines))
		c.classes = append(c.classes, class)
	}
	c.jobTime, c.joinTime = time.Duration(c.between(2, 12))*time.Minute, time.Duration(c.between(1, 8))*time.Minute
	if c.random.IntN(3) == 0 {
		length := time.Duration(c.between(1, 3)) * time.Hour
		c.nightEnd = c.classes[0].end.Add(length)
		c.planNight(c.classes[0].end, c.nightEnd)
		for range length / c.jobTime {
			c.askOvernight()
		}
	}
	c.tick(step)
	margin := []float64{0, 0, 0.05, 0.1, 0.15, 0.25, 0.5, 1}[c.random.IntN(8)]
	c.budget = math.Ceil(100*c.timetableEuros()*(1+margin)) / 100
	c.setBudget(c.budget)

	c.reportDelay = time.Duration(c.random.IntN(45)) * time.Second
	p := 0.01 * c.random.Float64()
	c.mock.SetFaults(verdamock.Faults{LostReply: p, ServerError: p, EmptyList: 2 * p})
	c.afterCommit = func(_ *leader, cmd cluster.Command) {
		if isIntent(cmd) && cmd.(*operations.PutRented).Reason == operations.ForWait {
			c.extras++
		}
	}
}

// skipTo passes the days between classes, when nothing is rented, in a few rounds.
func (c *course) skipTo(end time.Time) {
	for time.Now().Before(end) {
		c.tick(min(24*time.Hour, time.Until(end)))
	}
}

// teach runs from the warm-up until the machines of the class and its night have gone.
func (c *course) teach(class courseClass) {
	queue := class.machines
	if class.busy {
		queue = 12
	}
	end := latest(class.end, c.nightEnd)
	for now := time.Now(); now.Before(end) || len(c.mock.Leftovers()) > 0 && now.Before(end.Add(time.Hour)); now = time.Now() {
		inClass := !now.Before(class.start) && now.Before(class.end)
		if inClass && now.Before(class.end.Add(-20*time.Minute)) {
			c.submitMany(max(0, queue-c.counts().Waiting), nil)
		}
		if c.random.IntN(200) == 0 {
			c.leader.dead, c.leaders = true, c.leaders+1
		}
		c.tick(step)
		if inClass && c.serving() < class.machines {
			c.fail(classStarved, "%d of %d machines after %d extra ones, with %.2f of %.2f EUR billed", c.serving(), class.machines, c.extras, c.mock.Bill().Total(), c.budget)
		}
		if now.Minute()%5 == 0 && now.Second() < 30 {
			c.checkWarning()
		}
	}
	if bill := c.mock.Bill().Total(); bill > c.budget {
		c.fail(overBudget, "%.2f of %.2f EUR", bill, c.budget)
	}
}

// serving counts the instances that are not being drained.
func (w *workshop) serving() int {
	return len(slices.DeleteFunc(w.mock.Live(), func(in verdamock.Instance) bool {
		n, _ := w.tables.Node(cluster.NodeID(in.Hostname))
		return n.Drain != nil
	}))
}

func (c *course) checkWarning() {
	if p, warned := c.budgetWarning(); warned && strings.Contains(p.What, "run out") {
		c.fail(wrongWarning, "%s", p.What)
	}
}

// simulateCourses plays one course for each seed.
func simulateCourses(t *testing.T, first uint64, n int) {
	failed := map[string]int{}
	var classes, extras, withExtras, leaders int
	for seed := first; seed < first+uint64(n); seed++ {
		c := simulateCourse(t, seed)
		for kind, fault := range c.faults {
			failed[kind]++
			t.Errorf("course %d: %s: %s", seed, kind, fault)
		}
		classes, extras, withExtras, leaders = classes+len(c.classes), extras+c.extras, withExtras+min(1, c.extras), leaders+c.leaders
	}
	if first == 1 && n >= 2 && extras == 0 {
		t.Error("no course rented an extra machine")
	}
	fmt.Printf("renting courses=%d classes=%d extra_orders=%d courses_with_extras=%d leader_changes=%d", n, classes, extras, withExtras, leaders)
	for _, kind := range []string{classStarved, overBudget, wrongWarning} {
		fmt.Printf(" %s=%d", kind, failed[kind])
	}
	fmt.Println()
}
