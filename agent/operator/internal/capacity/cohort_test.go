package capacity_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// gpuType is a single-GPU type with its price in the mock, in US dollars, and its speed beside an H100.
type gpuType struct {
	name         string
	price, speed float64
	ram          int
}

var gpuTypes = []gpuType{
	{"1A6000.10V", 0.49, 0.16, 60},
	{"1RTX6000ADA.10V", 0.8262, 0.34, 60},
	{"1L40S.20V", 0.91, 0.34, 60},
	{"1A100.22V", 1.29, 0.33, 120},
	{"1RTXPRO6000.30V", 1.69, 0.52, 90},
	{"1H100.80S.30V", 2.29, 1, 120},
	{"1H100.80S.32V", 2.29, 1, 185},
	{"1H200.141S.44V", 3.39, 1, 182},
	{"1B200.30V", 4.89, 2.1, 184},
	{"1B300.30V", 6.99, 2.1, 275},
	{"1A100.40S.22V", 0.72, 0.33, 120},
}

// cohort is what is true of a seeded course. The workshop only learns it by rehearsing and teaching.
type cohort struct {
	seed         uint64
	people       int
	present      []int // on each day
	hours        int
	lectures     bool    // take 30 of every 90 minutes
	video, image float64 // seconds on an H100, as rehearsed
	inClass      float64 // a class's video beside the rehearsed one: 0.4 for drafts, 1.8 for longer clips
	videoShare   float64
	think        float64 // mean seconds from a result to that person's next take
	variations   int     // the most jobs in one click
	bigVideo     bool    // 54 GB of models, and otherwise 37.5
	trialLogin   bool    // only one person exists when she turns on renting
	soldOutDay   int     // on which the rehearsed GPU model is sold out, or -1
	types        map[string]gpuType

	paysAsked           bool    // her Verda balance is what Plan the course asked for
	slowJoin            bool    // machines need 16 minutes to join
	videoNeeds80GB      bool    // although its files fit smaller GPUs
	ownGPU              bool    // is online, but lacks the class's nodes
	paidShare, paidWait float64 // of the clicks, and in seconds
}

// newUntidyCohort adds what real courses bring.
func newUntidyCohort(seed uint64) cohort {
	c, r := newCohort(seed), rand.New(rand.NewPCG(seed, 10))
	c.paysAsked, c.slowJoin, c.videoNeeds80GB, c.ownGPU = true, r.IntN(4) == 0, r.IntN(4) == 0, r.IntN(6) == 0
	if r.IntN(4) == 0 {
		c.paidShare, c.paidWait = 0.15+0.3*r.Float64(), 60+240*r.Float64()
	}
	return c
}

func (c cohort) conditions() string {
	return fmt.Sprintf("talks=%t slow=%t 80GB=%t own=%t paid=%.2fx%.0fs", c.lectures, c.slowJoin, c.videoNeeds80GB, c.ownGPU, c.paidShare, c.paidWait)
}

func (c cohort) runsOutOfMemory(t gpuType, model string) bool {
	return c.videoNeeds80GB && model == "video" && slices.Contains([]string{"1A6000.10V", "1RTX6000ADA.10V", "1L40S.20V", "1A100.40S.22V"}, t.name)
}

func newCohort(seed uint64) cohort {
	r := rand.New(rand.NewPCG(seed, 9))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	c := cohort{
		seed: seed, people: 10 + r.IntN(15), hours: 3 + r.IntN(3), lectures: r.IntN(2) == 0, video: between(15, 100), image: between(4, 12),
		inClass: []float64{0.4, 1, 1, 1.8}[r.IntN(4)], videoShare: between(0.4, 0.9), think: between(150, 480), variations: []int{1, 1, 1, 3}[r.IntN(4)],
		bigVideo: r.IntN(2) == 0, trialLogin: r.IntN(6) == 0, soldOutDay: []int{-1, -1, -1, -1, 1}[r.IntN(5)], types: map[string]gpuType{},
	}
	attendance := between(0.6, 1)
	for range 3 {
		c.present = append(c.present, min(c.people, int(math.Round(float64(c.people)*attendance*between(0.9, 1.1)))))
	}
	moved := r.IntN(2) == 0
	for _, t := range gpuTypes {
		price, speed := between(0.8, 1.5), between(0.75, 1.35)
		if t.price /= 1.13; moved {
			t.price *= price
		}
		if !strings.Contains(t.name, "H100") {
			t.speed *= speed
		}
		c.types[t.name] = t
	}
	return c
}

// plainCohort needs three H100s, which cost about 30 EUR a day.
func plainCohort() cohort {
	c := cohort{
		seed: 2, people: 20, present: []int{20, 20, 20}, hours: 4, video: 70, image: 8, inClass: 1, videoShare: 0.5, think: 300,
		variations: 1, soldOutDay: -1, types: map[string]gpuType{},
	}
	for _, t := range gpuTypes {
		t.price /= 1.13
		c.types[t.name] = t
	}
	return c
}

func (c cohort) videoGB() float64 {
	if c.bigVideo {
		return 53.8
	}
	return 37.5
}

// seconds is a job's time on a type. A model that RAM can't keep is read from disk again.
func (c cohort) seconds(t gpuType, onH100 float64, model, loaded string) float64 {
	run, usable := onH100/t.speed, 0.7*float64(t.ram)
	switch {
	case model == "paid":
		return onH100
	case c.runsOutOfMemory(t, model):
		return 30
	case loaded == "":
		return run + 90
	case model == "video" && c.videoGB() > usable, model != loaded && c.videoGB()+16 > usable:
		return run + 30
	case model != loaded:
		return run + 8
	}
	return run
}

func (c cohort) working(sinceStart time.Duration) bool {
	return sinceStart < time.Duration(c.hours)*time.Hour-10*time.Minute && (!c.lectures || sinceStart%(90*time.Minute) >= 30*time.Minute)
}

// needed is the number of H100s that the people who come would keep busy for 85% of the time.
func (c cohort) needed() float64 {
	take := (c.videoShare*c.video*c.inClass + (1-c.videoShare)*c.image + 4) * float64(1+c.variations) / 2
	take += c.paidShare * (c.paidWait - take)
	return math.Ceil(float64(slices.Max(c.present)) * take / (take + c.think) / 0.85)
}

const storageCost = 5 // EUR for the shared volume until the last class

// money pays for some H100s on every day.
func (c cohort) money(machines float64) float64 {
	return math.Ceil(storageCost + machines*float64(len(c.present))*(float64(c.hours)+0.75)*(c.types[h100].price+0.03))
}

type student struct {
	random *rand.Rand
	open   int
	queued time.Time // of a click whose first job hasn't started
	next   time.Time
}

// click returns the model and the H100 seconds of each job.
func (c cohort) click(r *rand.Rand) (model string, run float64, n int) {
	if c.paidShare > 0 && r.Float64() < c.paidShare {
		return "paid", c.paidWait * (0.7 + 0.6*r.Float64()), 1
	}
	model, run = "image", c.image
	if r.Float64() < c.videoShare {
		model, run = "video", c.video*c.inClass
	}
	return model, run * (0.7 + 0.6*r.Float64()), 1 + r.IntN(c.variations)
}

func (c cohort) crowd(day int) (people []*student) {
	for i := range c.present[day] {
		people = append(people, &student{random: rand.New(rand.NewPCG(c.seed, uint64(100*day+i)))})
	}
	return people
}

func (c cohort) pause(r *rand.Rand) time.Duration {
	return time.Duration(c.think * (0.3 + 1.4*r.Float64()) * float64(time.Second))
}

// playFixed plays a fixed choice without the controller, first come first served. It stops when the money is spent.
func (c cohort) playFixed(t gpuType, n int, budget float64) (takes int, bill float64) {
	left, hourly := budget-storageCost, float64(n)*(t.price+0.03)
	for day := range c.present {
		end := min(float64(c.hours), left/hourly-0.5) * 3600
		left -= (max(0, end)/3600 + 0.6) * hourly
		people, next, free, loaded := c.crowd(day), make([]float64, c.present[day]), make([]float64, n), make([]string, n)
		for i, p := range people {
			next[i] = p.random.Float64() * c.think
		}
		for {
			i := slices.Index(next, slices.Min(next))
			if next[i] >= end {
				break
			}
			if !c.working(time.Duration(next[i]) * time.Second) {
				next[i] = math.Floor(next[i]/5400)*5400 + 1800 + people[i].random.Float64()*c.think
				if !c.lectures || !c.working(time.Duration(next[i])*time.Second) || next[i] > float64(c.hours)*3600-600-c.think {
					next[i] = 1e9
				}
				continue
			}
			model, run, count := c.click(people[i].random)
			done := 0.0
			for range count {
				g := slices.Index(free, slices.Min(free))
				free[g] = max(free[g], next[i]) + c.seconds(t, run, model, loaded[g]) + 2.5
				if model != "paid" {
					loaded[g] = model
				}
				if done = max(done, free[g]); free[g] < end && !c.runsOutOfMemory(t, model) {
					takes++
				}
			}
			if next[i] = done + c.pause(people[i].random).Seconds(); next[i] > float64(c.hours)*3600-600 {
				next[i] = 1e9
			}
		}
	}
	return takes, min(budget, budget-left)
}

// hindsight is the cheapest fixed choice within 5% of the most takes, among types up to an H200's price.
// It only gives up video if no type that can render it lasts.
func (c cohort) hindsight(budget float64) (name string, count int) {
	most, cheapest := 0, 1e9
	lasts := func(t gpuType, n int) bool {
		return storageCost+float64(n*3)*(float64(c.hours)+0.6)*(t.price+0.03) <= budget
	}
	hasVideo := slices.ContainsFunc(gpuTypes[:8], func(t gpuType) bool { return !c.runsOutOfMemory(t, "video") && lasts(c.types[t.name], 1) })
	for pass := range 2 {
		for _, listed := range gpuTypes[:8] {
			for n := 1; n <= 6; n++ {
				t := c.types[listed.name]
				if !lasts(t, n) && (n > 1 || t.name != "1A6000.10V") || hasVideo && c.runsOutOfMemory(t, "video") {
					continue
				}
				takes, bill := c.playFixed(t, n, budget)
				if most = max(most, takes); pass == 1 && float64(takes) >= 0.95*float64(most) && bill-float64(takes)/1e4 < cheapest {
					name, count, cheapest = listed.name, n, bill-float64(takes)/1e4
				}
			}
		}
	}
	return name, count
}
