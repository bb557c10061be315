package capacity_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// listing is one type in one location. The simulation keeps its own record, to judge the workshop by.
type listing struct {
	name, location string
	fits, inStock  bool
	price          float64
}

// marketDay is a seeded class during which stock and prices change, machines die, the tailnet fails,
// and one fault persists for a while.
// Its events don't depend on what the workshop does, so that settings can be compared.
type marketDay struct {
	*workshop
	random           *rand.Rand
	listings         []*listing
	settings         operations.RentingSettings
	maxPrice, budget float64
	start, end       time.Time
	checked          int // instances
	duringOutage     int // orders
	totals           *marketTotals
}

// marketTotals divides the class time without a GPU, while a fitting one was available, by its cause.
type marketTotals struct {
	class, setup, silent, other        time.Duration
	orders, elsewhere, deaths, outages int
}

func (d *marketDay) chance(p float64) bool { return d.random.Float64() < p }

func (d *marketDay) setUp(approvePrice, containers bool) {
	d.useTemplates()
	machines := 1 + d.random.Int64N(3)
	d.maxPrice, d.budget = 1.2+2*d.random.Float64(), 500
	if d.chance(0.1) {
		d.budget = float64(3 + d.random.IntN(10))
	}
	d.settings = operations.RentingSettings{MaxMachines: machines + d.random.Int64N(3), Volume: "models", Types: []string{"1L40S.20V"}, Containers: containers}
	if approvePrice {
		d.settings.Types, d.settings.MaxPrice = nil, euros(d.maxPrice)
	}
	d.order(status.Order{Verb: "renting/on", Renting: &d.settings, Amount: fmt.Sprint(d.budget, " EUR")})
	d.start = at("09:30")
	d.end = d.start.Add(time.Duration(3+d.random.IntN(4)) * time.Hour)
	d.order(status.Order{Verb: "timetable/day", At: d.start.UnixMilli(), Until: d.end.UnixMilli(), N: machines})
	d.joinTime = time.Duration(2+d.random.IntN(7)) * time.Minute

	d.mock.SetStock("", "", false, false) // Spot machines stay in stock, and must not be rented.
	for _, kind := range []listing{
		{name: "1V100.6V", price: 0.12},
		{name: "1A100.40S.22V", price: 0.64},
		{name: "1L40S.20V", price: 0.81, fits: true},
		{name: "1RTX6000ADA.10V", price: 0.73, fits: true},
		{name: "1A100.22V", price: 1.14, fits: true},
		{name: "1RTXPRO6000.30V", price: 1.5, fits: true},
		{name: h100, price: 2.03, fits: true},
		{name: h200, price: 3, fits: true},
	} {
		for _, location := range []string{"FIN-01", "FIN-02", "FIN-03"} {
			l := kind
			l.location = location
			if containers {
				l.price = 1.1*l.price + 0.01
			}
			d.listings = append(d.listings, &l)
			d.relist(&l, 1)
		}
	}
	longest := []int{4, 12, 30}[d.random.IntN(3)]
	d.timeOn = func(_ *gpu, id jobs.ID) time.Duration {
		return time.Duration(1+int(crc32.ChecksumIEEE([]byte(id.Prompt)))%longest) * time.Minute
	}
	d.judge = newJudge(d.workshop, func(kind, format string, args ...any) {
		if !d.t.Failed() {
			d.t.Errorf("%s %s: %s\nfault: %+v%s", time.Now().UTC().Format(time.TimeOnly), kind, fmt.Sprintf(format, args...), d.fault, d.describeRows())
		}
	})
	if d.chance(0.3) {
		d.rehearseOn(h100)
	}
	d.planFault()
}

// planFault aims a fault at what the class would get first, or at everything.
func (d *marketDay) planFault() {
	f := fault{symptom: symptoms[d.random.IntN(len(symptoms))], from: at("08:00").Add(time.Duration(d.random.IntN(2)*d.random.IntN(180)) * time.Minute)}
	f.until = latest(f.from, d.start).Add(time.Duration(20+d.random.IntN(300)) * time.Minute)
	d.order(status.Order{Verb: "renting/refresh"})
	first := "1L40S.20V"
	if estimate, err := d.leader.controller.NextPlacement(orders.Offer{}); err == nil {
		first = estimate.Type.Name
	}
	switch scope := d.random.IntN(3); {
	case f.symptom == mountFails:
		f.volume = true
	case scope == 0:
		f.typeName = first
	case scope == 1 && f.symptom != overQuota && !d.settings.Containers:
		f.location = "FIN-01"
	}
	d.fault = f
}

// offerWorks reports whether a machine that the settings allow would work if it were ordered now.
func (d *marketDay) offerWorks() bool {
	widened := d.settings.MaxPrice.Hour > 0
	return slices.ContainsFunc(d.listings, func(l *listing) bool {
		home := l.location == "FIN-01" || d.settings.Containers
		works := func(volume bool) bool {
			return !d.fault.symptomOf(offer{l.name, l.location, volume}, time.Now()).fails()
		}
		if !widened {
			return l.name == d.settings.Types[0] && l.inStock && home && works(true)
		}
		return d.suits(l) && (home && works(true) || works(false) && time.Until(d.end) > d.downloadTime)
	})
}

func (d *marketDay) relist(l *listing, priceRise float64) {
	if d.settings.Containers {
		priceRise = 1 // The mock's container prices are fixed.
	}
	l.inStock, l.price = d.chance(0.3), l.price*priceRise
	d.mock.SetStock(l.name, l.location, false, l.inStock)
	d.mock.SetPrice(l.name, l.location, l.price)
}

func (d *marketDay) disturb(inClass bool) {
	if d.chance(0.1) {
		d.relist(d.listings[d.random.IntN(len(d.listings))], 1+0.15*d.random.Float64())
	}
	switch {
	case !inClass, d.inOutage():
	case d.chance(0.001):
		d.killAll()
		d.totals.deaths++
	case d.chance(0.001):
		if i := slices.IndexFunc(d.gpus, func(g *gpu) bool { return !g.off }); i >= 0 {
			d.gpus[i].off = true
		}
		d.totals.deaths++
	case d.chance(0.003):
		crashes, restart := d.chance(0.5), time.Duration(1+d.random.IntN(4))*time.Minute
		if i := slices.IndexFunc(d.gpus, d.answers); i >= 0 && crashes {
			d.gpus[i].crashedAt = time.Now()
		} else if i >= 0 {
			d.gpus[i].restartedUntil = time.Now().Add(restart)
			d.gpus[i].restarts++
		}
	case d.chance(0.0005):
		until := time.Now().Add(time.Duration(1+d.random.IntN(60)) * time.Minute)
		if d.chance(0.5) {
			d.offTailnetUntil = until
		} else {
			d.partitionedUntil = until
		}
		d.duringOutage = 0
		d.totals.outages++
	case d.chance(0.002):
		d.leader.dead = true
	case d.chance(0.08):
		d.submit()
	}
}

// checkOrders judges new instances by the mock's own records.
func (d *marketDay) checkOrders(inOutage bool) {
	all, widened := d.mock.Instances(), d.settings.MaxPrice.Hour > 0
	for _, in := range all[d.checked:] {
		if in.Location != "FIN-01" {
			d.totals.elsewhere++
		}
		if inOutage && !d.fault.symptomOf(instanceOffer(in), in.Created).fails() { // Verda's own failures are replaced sooner.
			d.duringOutage++
		}
		fits := slices.ContainsFunc(d.listings, func(l *listing) bool { return l.name == in.Type && l.fits })
		homeInStock := slices.ContainsFunc(d.listings, func(l *listing) bool { return l.location == "FIN-01" && d.suits(l) })
		for fault, found := range map[string]bool{
			"outside the released settings":  !widened && (in.Type != d.settings.Types[0] || in.Location != "FIN-01"),
			"spot or too small":              in.Spot || !fits,
			"without the volume needlessly":  !instanceOffer(in).volume && (in.Location == "FIN-01" || homeInStock) && !d.judge.sawFailure,
			"one of a series in an outage":   inOutage && d.duringOutage > 3,
			"an hour before class, or after": in.Created.Before(d.start.Add(-time.Hour)) || in.Created.After(d.end),
		} {
			if found {
				d.t.Errorf("%s: %s in %s at %.2f is %s", in.Created.UTC().Format(time.TimeOnly), in.Type, in.Location, in.Price, fault)
			}
		}
	}
	d.checked = len(all)
}

// suits allows for the mock's rounding of prices.
func (d *marketDay) suits(l *listing) bool { return l.fits && l.inStock && l.price < d.maxPrice-0.001 }

func (d *marketDay) measure() {
	d.totals.class += step
	if d.working() > 0 || d.inOutage() || d.budget-d.mock.Bill().Total() < d.maxPrice || !slices.ContainsFunc(d.listings, d.suits) || d.fault.blocksEverything() {
		return
	}
	cause := &d.totals.other
	live := d.judge.listed()
	for _, in := range live {
		cause = &d.totals.silent
		if !slices.ContainsFunc(d.gpus, func(g *gpu) bool { return g.id == in.id && (g.off || g.restarting()) }) {
			cause = &d.totals.setup
			break
		}
	}
	*cause += step
}

func (d *marketDay) play() {
	for now := time.Now(); now.Before(d.end.Add(45 * time.Minute)); now = time.Now() {
		inClass := !now.Before(d.start) && now.Before(d.end)
		d.disturb(inClass)
		inOutage := d.inOutage()
		d.tick(step)
		affordable := d.budget-d.mock.Bill().Total() > d.maxPrice*float64(d.settings.MaxMachines)
		d.judge.check(inClass && affordable, d.offerWorks())
		d.checkOrders(inOutage)
		if inClass {
			d.measure()
		}
	}
	d.totals.orders += len(d.judge.rentals)
	d.judge.checkFailureCost()
	d.wantNothingLeft()
	if c := d.counts(); c.Done+c.Waiting != d.submitted {
		d.t.Errorf("of %d jobs: %+v", d.submitted, c)
	}
}

func TestSimulatedMarketDays(t *testing.T) {
	race.SkipSlow(t)
	days := max(*simDays, 6)
	var without [3]time.Duration
	for i, settings := range []string{"one_type", "highest_price", "containers"} {
		var totals marketTotals
		for seed := *simSeed; seed < *simSeed+uint64(days); seed++ {
			t.Run(fmt.Sprint(settings, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorkshop(t, seed, state.Level, func(c *verdamock.Config) { c.IgnoreExistingVolumes = seed%4 == 0 })
					d := &marketDay{workshop: w, random: rand.New(rand.NewPCG(seed, 3)), totals: &totals}
					d.setUp(i > 0, i == 2)
					d.play()
				})
			})
		}
		without[i] = totals.setup + totals.silent + totals.other
		fmt.Printf("renting market=%s days=%d orders=%d elsewhere=%d deaths=%d outages=%d class_minutes=%.0f without_gpu=%.0f setting_up=%.0f silent_machine=%.0f no_machine=%.0f\n",
			settings, days, totals.orders, totals.elsewhere, totals.deaths, totals.outages, totals.class.Minutes(),
			without[i].Minutes(), totals.setup.Minutes(), totals.silent.Minutes(), totals.other.Minutes())
	}
	if without[1] > without[0]/2 {
		t.Errorf("classes had no GPU for %v with a price, and %v with one type", without[1], without[0])
	}
}
