package capacity_test

import (
	"flag"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/race"
)

var (
	simCohorts  = flag.Int("cohorts", 2, "number of courses in which the instructor accepts every suggestion")
	simJoinTime = flag.Duration("join", 4*time.Minute, "how long their machines take to join")
)

// budgets are the amounts that she enters. 0 accepts the suggested one.
var budgets = []struct {
	name   string
	amount func(cohort) float64
}{
	{"ample", func(c cohort) float64 { return c.money(10) }},
	{"short", func(c cohort) float64 { return c.money(0.6 * c.needed()) }},
	{"tiny", func(c cohort) float64 { return c.money(0.65) }},
	{"suggested", func(cohort) float64 { return 0 }},
}

// score compares some courses with the best fixed type and number in hindsight.
type score struct {
	takes, bill, forecast float64 // mean ratios; forecast is the bill beside the expected cost
	withoutGPU            float64 // share of class time
	medianWait, overspent float64 // of the worst course
	worstWait             float64 // the median of the courses' longest waits
	// These have one ratio for each course with talks, with paid templates, or with a median wait above ten minutes.
	talkTakes, paidForecast, unspent sample
	lostToBalance                    int // see delivered
}

type sample []float64

func (s sample) mean() (mean float64) {
	for _, value := range s {
		mean += value / float64(len(s))
	}
	return mean
}

func (s sample) String() string { return fmt.Sprintf("%.2f/%d", s.mean(), len(s)) }

func scoreCourses(t *testing.T, amount func(cohort) float64, fields map[string]string) (s score) {
	var minutes float64
	var worst []float64
	n := float64(*simCohorts)
	for seed := *simSeed; seed < *simSeed+uint64(*simCohorts); seed++ {
		c := newUntidyCohort(seed)
		got := c.play(t, entries{budget: amount(c), fields: fields})
		name, count := c.hindsight(got.budget)
		bestTakes, bestBill := c.playFixed(c.types[name], count, got.budget)
		t.Logf("seed %d: %d takes (%d on %dx%s), %.0f EUR (%.0f) of %.0f, %.0f expected, median %.0f s, %.0f min without a GPU; %s: %s",
			seed, got.takes, bestTakes, count, name, got.bill, bestBill, got.budget, got.shown, got.wait(50), got.withoutGPU, c.conditions(), got.days)
		s.takes += float64(got.takes) / float64(bestTakes) / n
		s.bill += got.bill / bestBill / n
		s.forecast += got.bill / got.shown / n
		s.withoutGPU, minutes = s.withoutGPU+got.withoutGPU, minutes+float64(60*c.hours*len(c.present))
		s.medianWait, s.overspent = max(s.medianWait, got.wait(50)), max(s.overspent, got.bill-got.budget)
		worst, s.lostToBalance = append(worst, got.wait(100)), s.lostToBalance+got.lostToBalance
		if c.lectures {
			s.talkTakes = append(s.talkTakes, float64(got.takes)/float64(bestTakes))
		}
		if c.paidShare > 0 {
			s.paidForecast = append(s.paidForecast, got.bill/got.shown)
		}
		if got.wait(50) > 600 {
			s.unspent = append(s.unspent, 1-got.bill/got.budget)
		}
	}
	slices.Sort(worst)
	s.withoutGPU, s.worstWait = s.withoutGPU/minutes, worst[len(worst)/2]
	return s
}

// missed lists the thresholds that a score misses with a kind of budget.
func (s score) missed(budget string) (all []string) {
	const minSample = 8 // courses, for a mean of some of them
	require := func(met bool, threshold string) {
		if !met {
			all = append(all, budget+": "+threshold)
		}
	}
	require(s.lostToBalance == 0, "no GPU lost after paying what was asked")
	switch budget {
	case "ample":
		require(s.takes >= 0.85, "85% of the takes")
		require(s.bill <= 1, "at most the bill")
		require(s.medianWait <= 120, "no median wait above two minutes")
		require(s.forecast <= 1.4, "at most 140% of the forecast")
		require(len(s.talkTakes) < minSample || s.talkTakes.mean() >= 0.9, "90% of the takes with talks")
		require(len(s.paidForecast) < minSample || math.Abs(s.paidForecast.mean()-1) <= 0.25, "within 25% of the forecast with paid templates")
	case "short":
		require(s.takes >= 0.92, "92% of the takes")
		require(s.withoutGPU <= 0.01, "at most 1% of class without a GPU")
		require(s.overspent <= 1, "at most 1 EUR over budget")
	case "tiny":
		require(s.takes >= 0.75, "75% of the takes")
		require(s.withoutGPU <= 0.02, "at most 2% of class without a GPU")
		require(len(s.unspent) < minSample || s.unspent.mean() < 0.2, "under 20% unspent while people wait")
	case "suggested":
		require(s.takes >= 0.85, "85% of the takes")
		require(s.withoutGPU <= 0.01 && s.overspent <= 0, "a GPU throughout, within the budget")
	}
	return all
}

func (s score) print(way, budget string) {
	fmt.Printf("renting way=%s budget=%s courses=%d takes=%.2f bill=%.2f of_forecast=%.2f without_gpu=%.3f median_wait_s=%.0f worst_wait_s=%.0f overspent=%.1f talk_takes=%s paid_of_forecast=%s unspent=%s\n",
		way, budget, *simCohorts, s.takes, s.bill, s.forecast, s.withoutGPU, s.medianWait, s.worstWait, s.overspent, s.talkTakes, s.paidForecast, s.unspent)
}

func TestSimulatedDefaultsMatchHindsight(t *testing.T) {
	race.SkipSlow(t)
	for _, budget := range budgets {
		t.Run(budget.name, func(t *testing.T) {
			s := scoreCourses(t, budget.amount, nil)
			s.print("defaults", budget.name)
			if missed := s.missed(budget.name); len(missed) > 0 {
				t.Errorf("missed %q: %+v", missed, s)
			}
		})
	}
}

// The thresholds would prove nothing if a simple choice met them.
func TestSimulatedFixedChoicesMissTheThresholds(t *testing.T) {
	race.SkipSlow(t)
	for way, fields := range map[string]map[string]string{"cheap": {"type1": "1RTX6000ADA.10V", "max": "1"}, "maximum": {"machines": "6"}} {
		t.Run(way, func(t *testing.T) {
			s := scoreCourses(t, budgets[0].amount, fields)
			if s.print(way, "ample"); len(s.missed("ample")) == 0 {
				t.Errorf("it meets every threshold: %+v", s)
			}
		})
	}
}
