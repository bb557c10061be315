package capacity_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/rentcheck"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

var simCourses = flag.Int("courses", 3, "number of full courses to simulate")

// The further ways in which a full course can go wrong.
const (
	balanceZero     = "balance_zero"
	reserveSpent    = "reserve_spent"
	notWarned       = "not_warned"
	practiceCost    = "practice_cost_class"
	practiceRefused = "practice_refused"
	notExplained    = "not_explained"
	spotKept        = "spot_kept"
	volumeRetried   = "volume_retried"
	rehearsalFailed = "rehearsal_failed"
)

// trouble is what goes wrong for several days of a course.
type trouble int

const (
	noTrouble trouble = iota
	spotSoldOut
	spotReclaimed
	volumeFails
	typeFails
)

// highestPrice covers an H100 on demand. With its largest disk, a machine costs less than highestHourly.
const (
	highestPrice  = 2.5
	highestHourly = 2.6
)

// fullCourse is a seeded course with a rehearsal, classes, evenings of practice and a night. Its budget
// and balance are often too small. It is judged by its own records and by the mock's instances and bill.
type fullCourse struct {
	*workshop
	random  *rand.Rand
	checker *rentcheck.Checker

	classes  []courseClass
	nightEnd time.Time // of the overnight renders after the first class, if any
	trouble  trouble

	budget, paidIn float64 // paidIn is the sum of all top-ups
	topsUp         bool    // she adds the amount that a warning names
	overrides      bool    // she keeps renting although the balance is low
	excused        bool    // an override or an outage may have spent the reserve
	warned         bool    // about the balance, before the current class
	practised      bool    // a machine has been rented for practice or the night
	practisedLast  bool    // since the last class, so that it had to leave the balance for this one
	warning        string  // the latest about the balance
	mountFailed    bool

	faults map[string]string
	totals *courseTotals
}

type courseTotals struct {
	class, withoutGPU                                        time.Duration
	classes, practised, waited, topUps, overrides, exhausted int
}

func (c *fullCourse) between(low, high int) int { return low + c.random.IntN(high-low+1) }
func (c *fullCourse) oneIn(n int) bool          { return c.random.IntN(n) == 0 }
func (c *fullCourse) balance() float64          { return c.paidIn - c.mock.Bill().Total() }
func (c *fullCourse) budgetLeft() float64       { return c.budget - c.mock.Bill().Total() }

// standing is the hourly cost of the shared volume and the server.
func (c *fullCourse) standing() float64 { return c.mock.Rate().Shared + c.mock.Rate().Foreign }

func (c *fullCourse) fail(kind, format string, args ...any) {
	if c.faults[kind] == "" {
		c.faults[kind] = time.Now().UTC().Format("2 Jan 15:04:05 ") + fmt.Sprintf(format, args...)
	}
}

func (c *fullCourse) setBalance(amount float64) {
	c.paidIn = c.mock.Bill().Total() + amount
	c.mock.SetBalance(amount)
}

func (c *fullCourse) setUp(seed uint64) {
	c.useTemplates()
	if c.oneIn(2) {
		c.mock.AddForeign("server", "CPU.4V.16G", 0)
	}
	c.trouble = []trouble{noTrouble, spotReclaimed, volumeFails, noTrouble, typeFails, spotSoldOut, noTrouble}[(seed-1)%7]
	machines := c.between(1, 5)
	c.turnOn(operations.RentingSettings{
		Types: []string{h100}, Volume: "models", MaxPrice: euros(highestPrice), MaxMachines: int64(min(5, machines+c.between(0, 1))),
		Spot: c.trouble == spotSoldOut || c.trouble == spotReclaimed || c.oneIn(4),
	})
	for i := range c.between(2, 3) {
		day := 2 + 2*i
		start := at("09:00").AddDate(0, 0, day)
		class := courseClass{start: start, end: start.Add(time.Duration(c.between(2, 6)) * 30 * time.Minute), machines: c.between(max(1, machines-1), machines)}
		c.planClassAfter(day, "09:00", class.end.UTC().Format("15:04"), int64(class.machines))
		c.classes = append(c.classes, class)
	}
	c.jobTime, c.joinTime = time.Duration(c.between(2, 12))*time.Minute, time.Duration(c.between(1, 6))*time.Minute
	if c.oneIn(3) {
		c.nightEnd = c.classes[0].end.Add(time.Hour)
		c.planNight(c.classes[0].end, c.nightEnd)
	}
	c.tick(step)
	expected := c.forecastEuros()
	c.budget = math.Ceil(expected*[]float64{0.7, 1, 1.1, 1.3, 1.6, 3}[c.random.IntN(6)]) + 3
	c.setBudget(c.budget)
	c.setBalance(96*c.standing() + 8 + expected*[]float64{0.2, 0.6, 1.2, 2, 10, 10}[c.random.IntN(6)])
	c.topsUp, c.overrides = c.oneIn(3), c.oneIn(8)

	switch c.trouble {
	case spotSoldOut:
		c.mock.SetStock("", "", true, false)
	case volumeFails:
		c.fault = fault{symptom: mountFails, offer: offer{volume: true}}
	case typeFails:
		c.fault = fault{symptom: []symptom{answers503, lateNoCapacity, lateError, installFails}[c.random.IntN(4)], offer: offer{typeName: h100}, until: c.classes[1].end}
	}
	p := 0.005 * c.random.Float64()
	c.mock.SetFaults(verdamock.Faults{LostReply: p, ServerError: p, EmptyList: 2 * p})
}

// instantTests stands in for the jobs of a rehearsal.
type instantTests struct{}

func (instantTests) Show(*status.Plan, status.Order)          {}
func (instantTests) CancelJobs(context.Context, string) error { return nil }

func (instantTests) Advance(context.Context, *operations.Run, string, string) (string, error) {
	return "", nil
}

type instantTestJob struct{}

func (instantTestJob) Advance(context.Context, orders.Named) (string, error) {
	return status.TestJobFinished, nil
}

// rehearse presses Rehearse once. Every trouble leaves an offer that works.
func (c *fullCourse) rehearse() {
	controller := c.leader.controller
	c.checker = &rentcheck.Checker{World: controller.World, Renting: controller, Setup: instantTests{}, TestJob: instantTestJob{}, Renderer: instantTests{}}
	var quote status.Plan
	for err := errDead; err != nil; c.advance() { // An injected fault may refuse the press.
		if quote, err = c.checker.Estimate(c.t.Context(), orders.Check{}); err == nil {
			e := quote.CheckEstimate
			_, err = c.checker.Start(c.t.Context(), orders.Check{Offer: orders.Offer{Type: e.Type, Spot: e.Spot}})
		}
		if time.Now().After(at("09:00")) {
			c.t.Fatalf("the rehearsal is refused: %v", err)
		}
	}
	var p status.Plan
	for p.RentCheck == nil || p.RentCheck.Result == status.CheckRunning {
		if err := c.checker.Round(c.t.Context()); err != nil {
			c.t.Log(err)
		}
		c.advance()
		c.checker.Show(&p, status.Order{})
	}
	quoted := float64(quote.CheckEstimate.Basic.LimitCost["EUR"]) / 1e6
	if billed := c.mock.Bill().Instances; p.RentCheck.Result == status.CheckFailed || billed > quoted {
		c.fail(rehearsalFailed, "billed %.2f of %.2f: %+v", billed, quoted, p.RentCheck)
	}
}

// advance runs one round, and checks the balance.
func (c *fullCourse) advance() {
	for _, in := range c.mock.Live() {
		if c.trouble == spotReclaimed && in.Spot && time.Since(in.Created) > 8*time.Minute {
			c.reclaim(in.ID)
		}
	}
	c.tick(step)
	working := slices.ContainsFunc(c.mock.Live(), func(in verdamock.Instance) bool { return time.Since(in.Created) > 15*time.Minute })
	switch {
	case c.excused:
	case c.balance() <= 0:
		c.fail(balanceZero, "the volume and the server are gone")
	case working && c.balance() < 95*c.standing():
		c.fail(reserveSpent, "%.2f EUR is left for %.3f an hour", c.balance(), c.standing())
	}
}

// skipTo passes time in a few rounds while nothing is rented. She keeps the storage paid for, but no more.
func (c *fullCourse) skipTo(end time.Time) {
	for time.Now().Before(end) {
		if c.balance() > 0 && c.balance() < 24*c.standing() {
			c.setBalance(24 * c.standing())
		}
		c.advance()
		if len(c.mock.Leftovers()) == 0 {
			time.Sleep(min(12*time.Hour, time.Until(end)))
		}
	}
}

// settle runs until nothing is rented.
func (c *fullCourse) settle() {
	for limit := latest(time.Now(), c.downUntil).Add(45 * time.Minute); len(c.mock.Leftovers()) > 0; c.advance() {
		if time.Now().After(limit) {
			c.fail(leaked, "%q", c.mock.Leftovers())
			return
		}
	}
}

// mostNeeded is an upper limit of what the rest of the timetable costs.
func (c *fullCourse) mostNeeded() float64 {
	hours := 1.25 // the night
	for _, class := range c.classes {
		if class.end.After(time.Now()) {
			hours += float64(class.machines) * (class.end.Sub(class.start).Hours() + 1.25)
		}
	}
	return hours*highestHourly + time.Until(c.classes[len(c.classes)-1].end.Add(time.Hour)).Hours()*c.standing()
}

// practise queues a job every few minutes of an evening.
func (c *fullCourse) practise() {
	end, before := time.Now().Add(time.Duration(c.between(1, 4))*30*time.Minute), len(c.mock.Instances())
	var unserved, unexplained time.Duration
	for n := 0; time.Now().Before(end); n++ {
		if n%16 == 0 && c.counts().Waiting < 2 {
			c.submit()
		}
		c.advance()
		if len(c.mock.Live()) > 0 || c.counts().Waiting == 0 || c.fault.symptom != "" || c.trouble != noTrouble || c.excused {
			unserved, unexplained = 0, 0
			continue
		}
		if reasons := c.waitingReasons(); reasons[len(reasons)-1] == status.LeftOverReason {
			continue
		}
		spare := min(c.budgetLeft(), c.balance()-96*c.standing()-5*2.25*highestHourly) - c.mostNeeded()
		if unserved += step; unserved > 15*time.Minute && spare > 3*highestHourly {
			c.fail(practiceRefused, "%.2f EUR is spare: %+v", spare, c.problems())
		}
		if unexplained += step; unexplained > 15*time.Minute && c.budgetLeft() > highestHourly {
			unexplained = 0
			c.checkExplained()
		}
	}
	if len(c.mock.Instances()) > before {
		c.practised, c.practisedLast = true, true
		c.totals.practised++
	}
	c.settle()
}

func (c *fullCourse) checkExplained() {
	c.totals.waited++
	told := slices.ContainsFunc(c.problems(), func(p status.Problem) bool { return p.Blocks == status.BlocksRenting })
	if reason := c.waitingReasons()[0]; !told || strings.HasPrefix(reason, "No GPU is online") {
		c.fail(notExplained, "the participant is told %q, and the instructor %+v", reason, c.problems())
	}
}

// heedWarning reacts to a warning about the balance, three hours before class.
func (c *fullCourse) heedWarning() {
	c.tick(step)
	c.tick(step)
	c.warned = false
	for _, p := range c.problems() {
		if p.Code != "verda-balance-low" && p.Code != "renting-no-funds" {
			continue
		}
		c.warned, c.warning = true, p.Summary
		var amount float64
		_, advice, _ := strings.Cut(p.Summary, "Add at least ")
		if _, err := fmt.Sscanf(advice, "%f EUR", &amount); err == nil && c.topsUp {
			c.setBalance(c.balance() + amount)
			c.warned = false // The class must now be covered.
			c.totals.topUps++
		} else if c.overrides {
			if _, err := c.try(status.Order{Verb: "renting/ignore-balance"}); err == nil {
				c.excused = true
				c.totals.overrides++
			}
		}
	}
}

func (c *fullCourse) teach(class courseClass) {
	c.judge = newJudge(c.workshop, c.fail)
	before, steady := len(c.mock.Instances()), c.trouble == noTrouble
	var withoutGPU, short time.Duration
	var night bool
	for now := time.Now(); now.Before(latest(class.end, c.nightEnd)); now = time.Now() {
		inClass := !now.Before(class.start) && now.Before(class.end)
		if now.Before(class.end.Add(-20*time.Minute)) && inClass && c.counts().Waiting == 0 && c.oneIn(4) && !c.inOutage() {
			c.submit()
		}
		if c.oneIn(300) {
			c.leader.dead = true
		} else if inClass && c.oneIn(4000) {
			c.downUntil, c.excused = now.Add(time.Duration(c.between(10, 90))*time.Minute), true
		}
		c.advance()
		// This is cautious, because the next machine's price isn't known.
		funded := c.balance()-96*c.standing() > 3*highestHourly*float64(1+len(c.mock.Live()))
		affordable := c.budgetLeft() > highestHourly*float64(class.machines) && funded && c.mock.Rate().Shared > 0
		c.judge.check(inClass && affordable, time.Until(class.end) > c.downloadTime)
		if !inClass {
			night = night || now.After(class.end.Add(30*time.Minute)) && len(c.mock.Live()) > 0
			continue
		}
		c.totals.class += step
		if c.working() == 0 {
			c.totals.withoutGPU += step
		}
		if c.working() == 0 && affordable && !c.excused {
			withoutGPU += step
		}
		if c.serving() < class.machines && steady && !c.excused {
			short += step
			c.checkShortClass(class, short, funded)
		}
	}
	if withoutGPU > 15*time.Minute && (c.trouble == spotReclaimed || c.trouble == spotSoldOut) {
		c.fail(spotKept, "the class had no GPU for %s", withoutGPU)
	}
	for _, in := range c.mock.Instances()[before:] {
		if c.mountFailed && instanceOffer(in).volume && class.end.Sub(in.Created) > c.downloadTime && !in.Created.Before(class.start.Add(-50*time.Minute)) {
			c.fail(volumeRetried, "at %s", in.Created.UTC())
		}
	}
	c.judge, c.practised, c.practisedLast = nil, c.practised || night, night
	c.settle()
}

// checkShortClass judges a class that lacks machines although none has failed.
func (c *fullCourse) checkShortClass(class courseClass, short time.Duration, funded bool) {
	var further float64 // A further machine is only ordered if all are paid for until the end of class.
	if live := len(c.mock.Live()); live > 0 {
		further = float64(live+1) * highestHourly * time.Until(class.end).Hours()
		funded = funded && c.balance()-96*c.standing() > further+2.25*float64(live+1)*highestHourly
	}
	switch outOfBudget := c.budgetLeft() < max(highestHourly, further); {
	case c.practised && outOfBudget, c.practisedLast && !funded:
		c.fail(practiceCost, "%.2f EUR of the budget and %.2f of the balance are left", c.budgetLeft(), c.balance())
	case outOfBudget:
	case !funded && !c.warned:
		c.fail(notWarned, "the balance is %.2f EUR", c.balance())
	case funded && short > 10*time.Minute:
		c.fail(classStarved, "%d machines, with %.2f EUR of the budget and %.2f of the balance", c.serving(), c.budgetLeft(), c.balance())
	}
}

func (c *fullCourse) play() {
	c.rehearse()
	c.mountFailed = c.trouble == volumeFails
	for i, class := range c.classes {
		for days := 2; days > 0; days-- {
			if c.skipTo(class.start.AddDate(0, 0, -days).Add(13 * time.Hour)); !c.oneIn(4) && (i == 0 || days == 1) {
				c.practise()
			}
		}
		c.skipTo(class.start.Add(-3 * time.Hour))
		if i == 0 && !c.nightEnd.IsZero() {
			for range time.Hour / c.jobTime {
				c.askOvernight()
			}
		}
		c.heedWarning()
		c.settle()
		c.skipTo(class.start.Add(-55 * time.Minute))
		c.teach(class)
	}
	if len(c.mock.Violations())+len(c.cutOff) > 0 && !c.excused {
		c.fail(jobsLost, "touched: %q; cut off: %q", c.mock.Violations(), c.cutOff)
	}
	if off := c.costError(); math.Abs(off) > 0.02 && !c.excused {
		c.fail(costWrong, "costs are off by %.1f%%", 100*off)
	}
	c.totals.classes += len(c.classes)
	if c.budgetLeft() <= 0 {
		c.totals.exhausted++
	}
}

func TestSimulatedFullCourses(t *testing.T) {
	race.SkipSlow(t)
	failed, totals := map[string]int{}, &courseTotals{}
	for seed := *simSeed; seed < *simSeed+uint64(*simCourses); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &fullCourse{workshop: newWorkshop(t, seed, state.Level), random: rand.New(rand.NewPCG(seed, 5)), faults: map[string]string{}, totals: totals}
				c.setUp(seed)
				c.play()
				for _, kind := range slices.Sorted(maps.Keys(c.faults)) {
					failed[kind]++
					t.Errorf("%s: %s", kind, c.faults[kind])
				}
				if c.mock.Rate().Shared == 0 {
					fmt.Printf("renting volume_lost seed=%d kept_renting=%t outage=%t warning=%q\n", seed, c.tables.Operations().Renting.Settings.IgnoreBalanceAt != 0, !c.downUntil.IsZero(), c.warning)
				}
				if t.Failed() {
					t.Log(c.describeRows())
				}
			})
		})
	}
	fmt.Printf("renting full_courses=%d classes=%d class_minutes=%.0f without_gpu=%.0f evenings_with_gpu=%d waits_explained=%d top_ups=%d overrides=%d budgets_spent=%d",
		*simCourses, totals.classes, totals.class.Minutes(), totals.withoutGPU.Minutes(), totals.practised, totals.waited, totals.topUps, totals.overrides, totals.exhausted)
	for _, kind := range []string{
		balanceZero, reserveSpent, notWarned, practiceCost, practiceRefused, notExplained, classStarved, spotKept, volumeRetried, rehearsalFailed,
		leaked, jobsLost, costWrong, gpuLate, gpuIdle, overLimit, notBraked,
	} {
		fmt.Printf(" %s=%d", kind, failed[kind])
	}
	fmt.Println()
}
