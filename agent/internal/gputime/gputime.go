// Package gputime adds up where GPU time went. It reads only job rows and the cost ledger, so every
// server gives the same figures.
package gputime

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// run is one job's time on a GPU. Times are Unix milliseconds.
type run struct {
	from, until int64
	phases      jobs.Phases
	paid        bool
	onGPU       bool
	noGPU       bool // it ran on a worker for paid services
	ended       bool // its worker has reported the phases, if it ever will
}

// rental is a period in which some GPUs were paid for.
type rental struct{ from, until, gpus int64 }

type records struct {
	now     int64
	runs    []run
	rentals []rental
	charges []operations.Charge
}

// Summarize returns the figures as of now. ops is a copy of the operations table, whose ledger the
// caller may have brought up to date. zone decides when today began.
func Summarize(tables *state.Machine, ops operations.Table, zone cluster.TimeZone, now time.Time) status.GPUTime {
	courseStart := tables.Course().Since
	r := read(tables, ops, now.UnixMilli())
	out := status.GPUTime{
		Today:  r.split(max(courseStart, zone.StartOfDay(now, 0).UnixMilli()), r.now),
		Course: r.split(courseStart, r.now),
	}
	if rehearsal := ops.Rehearsal; rehearsal.Began != 0 {
		out.Rehearsal = r.split(rehearsal.Began, cmp.Or(rehearsal.Ended, r.now))
	}
	return out
}

// OfRun returns the phases of a rehearsal's run, which add up to its time on the GPU.
func OfRun(tables *state.Machine, run operations.Run) (phases jobs.Phases) {
	tables.Jobs(func(t *jobs.Table) {
		j, _ := t.Job(run.Job)
		phases = j.Phases.Fit(run.Millis)
	})
	return phases
}

func read(tables *state.Machine, ops operations.Table, now int64) records {
	r := records{now: now, charges: ops.Ledger.Charges}
	workers := map[cluster.WorkerID]bool{}
	tables.Models(func(t *models.Table) {
		for _, w := range t.Workers() {
			if models.EnvironmentOf(w.ID) < 0 { // An environment shares its machine's GPUs.
				workers[w.ID] = true
			}
		}
	})
	tables.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			if j.Started > 0 && !j.Restored {
				workers[j.Worker] = true // its machine may have been deleted since
				r.runs = append(r.runs, run{
					from: j.Started, until: cmp.Or(j.GpuDone, j.Ended, now), phases: j.Phases,
					paid: j.Price.Hour > 0, onGPU: j.GpuDone == 0 && j.Ended == 0, noGPU: j.NoGPU, ended: j.State.Ended(),
				})
			}
			return true
		})
	})
	byMachine := map[string][]cluster.WorkerID{}
	for id := range workers {
		machine, _, _ := strings.Cut(string(id), "/")
		byMachine[machine] = append(byMachine[machine], id)
	}
	for _, paid := range ops.Ledger.Rentals {
		node, _ := tables.Node(paid.Node)
		if n := countGPUs(byMachine[paid.Name], node.PaidOnly); n > 0 && paid.Price.Hour > 0 && hasGPU(tables, ops.Renting, paid) {
			r.rentals = append(r.rentals, rental{paid.From, paid.Until, n})
		}
	}
	return r
}

// countGPUs counts a machine's workers that are not reserved for paid services. A machine of which
// nothing is known has one.
func countGPUs(workers, reserved []cluster.WorkerID) (n int64) {
	if len(workers)+len(reserved) == 0 {
		return 1
	}
	for _, id := range workers {
		if !slices.Contains(reserved, id) {
			n++
		}
	}
	return n
}

// hasGPU tells GPU machines from the ledger's servers, volumes and unrelated instances.
func hasGPU(tables *state.Machine, renting operations.Renting, r operations.Rental) bool {
	key := string(r.Node)
	switch {
	case !strings.HasPrefix(key, operations.ChargePrefix):
		node, known := tables.Node(r.Node)
		return !known || node.HasRole(cluster.GPU)
	case strings.Contains(key, "/instance/"): // before it joined, or after it left
		return slices.ContainsFunc(renting.Machines, func(m operations.Rented) bool { return m.Name == r.Name })
	}
	return strings.Contains(key, "/replica/")
}

// split divides the time between from and until. A running job is neither measured nor idle time yet.
func (r records) split(from, until int64) (s status.TimeSplit) {
	overlap := func(start, end int64) int64 { return max(0, min(end, until)-max(start, from)) }
	var rented, busy int64
	for _, paid := range r.rentals {
		rented += paid.gpus * overlap(paid.from, paid.until)
	}
	for _, job := range r.runs {
		if job.noGPU {
			continue
		}
		millis := overlap(job.from, job.until)
		if job.paid {
			busy += millis
		}
		switch {
		case millis == 0 || !job.ended:
		case job.phases.IsZero():
			s.NotMeasured += millis
		default:
			s.Phases = s.Plus(job.phases.Fit(job.until - job.from).Fit(millis))
		}
	}
	lost := r.withoutRows(from, until)
	s.NotMeasured += lost
	s.Idle = max(0, rented-busy-lost)
	return s
}

// withoutRows returns the paid time that only the ledger remembers: failed attempts, and jobs whose
// rows are gone. The ledger files each under the hour in which it left the GPU, so only hours that lie
// within the period can be compared.
func (r records) withoutRows(from, until int64) (millis int64) {
	const hour = int64(time.Hour / time.Millisecond)
	within := func(start int64) bool { return start >= from && min(start+hour, r.now) <= until }
	for _, c := range r.charges {
		if within(c.Hour) {
			millis += c.Millis
		}
	}
	for _, job := range r.runs {
		if job.paid && !job.onGPU && within(job.until-job.until%hour) {
			millis -= job.until - job.from
		}
	}
	return max(0, millis)
}
