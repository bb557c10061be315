package policy

import (
	"cmp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Bounds limit how far the fair order departs from strict turns to avoid switching models.
// A zero field follows the load, from its value in NarrowBounds up to that in wideBounds.
type Bounds struct {
	// Ahead is how much more GPU time a user may have had than the one whose turn it is, and
	// still go first because their models are loaded.
	Ahead time.Duration
	// Deferred is how long a job whose turn it is may be passed over for that reason.
	Deferred time.Duration
	// Guard is how long a user with a waiting job should at most go without a start. Their next
	// job goes first after two thirds of it, because the running job has to end and models may
	// have to be loaded.
	Guard time.Duration

	// credit is how many microseconds of a user's GPU time are disregarded for each millisecond that
	// they have waited. Without it, later arrivals keep passing a job during a long batch, and its
	// forecast start is too early. It follows the load unless Ahead is fixed.
	credit int64
}

// NarrowBounds returns the bounds that apply unless the GPUs are overloaded and switching models
// is known to be slow.
func NarrowBounds() Bounds {
	return Bounds{Ahead: 50 * time.Second, Deferred: 100 * time.Second, Guard: 20 * time.Minute}
}

// wideBounds returns the bounds under full overload. On GPUs that keep up, they would make short
// jobs wait behind long ones and save little.
func wideBounds() Bounds {
	return Bounds{Ahead: 4 * time.Minute, Deferred: 5 * time.Minute, Guard: 35 * time.Minute, credit: 500}
}

// The bounds widen as both results of demand rise through these ranges, in milliseconds.
const (
	// Once a cycle and its switches take as long as the narrow guard allows, every job goes first
	// in the end, and grouping by model stops. The bounds are wide before then.
	busyCycle, overloadedCycle = 420 * second, 480 * second
	// Run times vary so much that a smaller cost can't be told from none.
	cheapSwitch, slowSwitch = 15 * second, 25 * second
)

// deriveBounds sets the round's bounds, once and before it assigns anything. A forecast therefore
// keeps the bounds of the decision that it starts from.
func (r *round) deriveBounds() {
	if r.view.Mode != Fair || r.bounds != (Bounds{}) {
		return
	}
	cycle, cost := r.demand()
	r.bounds = r.view.Bounds.widened(ramp(cycle, busyCycle, overloadedCycle) * ramp(cost, cheapSwitch, slowSwitch) / 1000)
}

// boundsFor returns the bounds that protect h's job. Load never widens them for the instructor.
func (r *round) boundsFor(h *head) Bounds {
	if h.job.Priority == jobs.Instructor {
		return r.view.Bounds.widened(0)
	}
	return r.bounds
}

// widened fills in b's zero fields, from the narrow bounds at 0 to the wide bounds at 1000.
func (b Bounds) widened(perMille int64) Bounds {
	between := func(from, to time.Duration) time.Duration { return from + (to-from)/1000*time.Duration(perMille) }
	narrow, wide := NarrowBounds(), wideBounds()
	if b.Ahead == 0 {
		b.credit = wide.credit * perMille / 1000
	}
	return Bounds{
		Ahead:    cmp.Or(b.Ahead, between(narrow.Ahead, wide.Ahead)),
		Deferred: cmp.Or(b.Deferred, between(narrow.Deferred, wide.Deferred)),
		Guard:    cmp.Or(b.Guard, between(narrow.Guard, wide.Guard)),
		credit:   b.credit,
	}
}

// ramp returns how far x is between from and to, from 0 to 1000.
func ramp(x, from, to int64) int64 { return (min(max(x, from), to) - from) * 1000 / (to - from) }

// demand returns how long the GPUs would take to run one job for each waiting user, and what a
// model switch costs, both in milliseconds. Counting one job for each user keeps a large batch from
// widening the bounds. Both are 0 if there is nothing to save: the waiting jobs all use the same
// models, or no switch is known to have cost anything.
func (r *round) demand() (cycle, cost int64) {
	// The scheduler lists a worker that has just asked for a job as busy too.
	var workers []jobs.Claim
	for _, c := range slices.Concat(r.idle, r.busy) {
		if !slices.ContainsFunc(workers, func(d jobs.Claim) bool { return d.Worker == c.Worker }) {
			workers = append(workers, c)
		}
	}
	next := map[cluster.User]*jobs.Job{}
	forms, loads := map[string]bool{}, map[string]bool{}
	r.view.Jobs.Lanes(func(l *jobs.Lane) {
		if l.Priority == jobs.Overnight || l.PaidOnly && len(gpus(workers)) < len(workers) {
			return
		}
		if l.LoadKey() != "" {
			loads[l.LoadKey()] = true
		}
		if next[l.User] != nil {
			return
		}
		if j := l.Walk()(); r.keeps(r.person(l.User), j) == "" && r.capable(workers, j) > 0 {
			next[l.User], forms[j.Form] = j, true
		}
	})
	if len(loads) < 2 {
		return 0, 0
	}
	if cost = r.view.switchCost(forms); cost == 0 {
		return 0, 0
	}
	for _, j := range next {
		run, _ := r.view.expect(j, "", false)
		cycle += run / r.capable(workers, j)
	}
	return cycle, cost
}

// capable counts the workers that have the nodes and models for a job.
func (r *round) capable(workers []jobs.Claim, j *jobs.Job) (n int64) {
	for _, c := range workers {
		if r.view.can(c, j) {
			n++
		}
	}
	return n
}

// switchCost returns how many milliseconds longer the recent runs of some forms took when they had
// to load their models, or 0 if no form has run both ways. Each form is weighted by the number of
// runs on its scarcer side.
func (v *View) switchCost(forms map[string]bool) int64 {
	var extra, weight int64
	for form := range forms {
		var cold, warm struct{ millis, n int64 }
		for _, run := range v.Jobs.Runs(form) {
			side := &warm
			if run.Cold {
				side = &cold
			}
			side.millis += run.Millis
			side.n++
		}
		if n := min(cold.n, warm.n); n > 0 {
			extra += n * (cold.millis/cold.n - warm.millis/warm.n)
			weight += n
		}
	}
	return max(0, extra/max(1, weight))
}
