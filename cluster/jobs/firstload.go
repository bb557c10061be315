package jobs

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// maxFirstRuns is the number of recent workers whose first loads count.
const maxFirstRuns = 5

// firstRun is a worker's first job with models.
type firstRun struct {
	worker cluster.WorkerID
	form   string
	millis int64
	load   int64 // the part of millis that went to loading; 0 = not known
}

// FirstLoad returns how many milliseconds new workers spent loading the models of their first job,
// or 0 if that is not known. It can far exceed a later load, because nothing may be cached yet.
func (t *Table) FirstLoad() int64 { return t.past.firstLoad }

// IsFirstLoad reports whether a running job is its worker's first with models.
func (t *Table) IsFirstLoad(id ID) bool { return t.past.first[id] }

// updateFirstLoad takes a finished job into account. ComfyUI reads most weights after its loaders
// have returned, so the loading phase only counts until the same worker has run the form warm.
func (p *past) updateFirstLoad(j *Job, first bool) {
	if first {
		run := firstRun{worker: j.Worker, form: j.Form, millis: j.GpuDone - j.Started}
		run.load = min(j.Phases.Loading, run.millis)
		p.firstRuns = append(p.firstRuns[max(0, len(p.firstRuns)+1-maxFirstRuns):], run)
	}
	i := slices.IndexFunc(p.firstRuns, func(r firstRun) bool { return r.worker == j.Worker && r.form == j.Form })
	if i < 0 {
		return
	}
	if warm := warmTimes(p.runs[j.Form], j.Worker); len(warm) > 0 {
		p.firstRuns[i].load = max(1, p.firstRuns[i].millis-warm[len(warm)/2])
	}
	var loads []int64
	for _, r := range p.firstRuns {
		if r.load > 0 {
			loads = append(loads, r.load)
		}
	}
	if len(loads) > 0 {
		slices.Sort(loads)
		p.firstLoad = loads[len(loads)/2]
	}
}

// warmTimes returns the durations of a worker's runs that loaded no models, shortest first.
func warmTimes(runs []Run, w cluster.WorkerID) (millis []int64) {
	for _, r := range runs {
		if r.Worker == w && !r.Cold {
			millis = append(millis, r.Millis)
		}
	}
	slices.Sort(millis)
	return millis
}
