package policy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// vram is a round's account of the GPUs that several workers share. It is empty if there are none.
type vram struct {
	gpus    map[cluster.WorkerID]*sharedGPU
	needs   map[cluster.WorkerID]int64 // the largest peak among the jobs that a worker runs or will run next
	waiting map[jobs.ID]*sharedGPU     // jobs that lack only memory, and the GPU reserved for each
}

type sharedGPU struct {
	*jobs.SharedGPU
	reserved bool // no job may start on it, except the one in vram.waiting
}

// newVRAM takes the newest description of each GPU, and counts the jobs that its workers hold.
func newVRAM(v *View) (m vram) {
	for _, claims := range [][]jobs.Claim{v.Idle, v.Soon, v.Busy} {
		for _, c := range claims {
			if known := m.gpus[c.Worker]; c.Shared == nil || known != nil && known.Updated >= c.Shared.Updated {
				continue
			}
			if m.gpus == nil {
				m = vram{map[cluster.WorkerID]*sharedGPU{}, map[cluster.WorkerID]int64{}, map[jobs.ID]*sharedGPU{}}
			}
			g := &sharedGPU{SharedGPU: c.Shared}
			for _, w := range g.Workers {
				m.gpus[w] = g
			}
		}
	}
	if m.gpus != nil {
		v.Jobs.Held(func(j *jobs.Job) bool {
			if j.GpuDone == 0 && !slices.Contains(v.Vacated, j.Worker) {
				m.add(j, j.Worker)
			}
			return true
		})
	}
	return m
}

func (m *vram) add(j *jobs.Job, w cluster.WorkerID) {
	if g := m.gpus[w]; g != nil {
		peak, _ := g.Peak(j.Form)
		m.needs[w] = max(m.needs[w], peak)
	}
}

// fits reports whether a job may start on a worker beside the other workers' jobs.
func (m *vram) fits(c jobs.Claim, j *jobs.Job) bool {
	g := m.gpus[c.Worker]
	if g == nil {
		return true
	}
	var others int64
	for _, w := range g.Workers {
		if w != c.Worker {
			others += m.needs[w]
		}
	}
	return (!g.reserved || m.waiting[j.ID] == g) && g.Fits(j.Form, others)
}

// blockers returns the other workers' jobs that must stop for j to fit on a worker, sparing the
// last of stoppable first. It reports false if stopping all of them would not be enough.
func (m *vram) blockers(c jobs.Claim, j *jobs.Job, stoppable []jobs.Job) (out []jobs.Job, ok bool) {
	if m.fits(c, j) {
		return nil, true
	}
	trial := *m
	trial.needs = maps.Clone(m.needs)
	for _, other := range stoppable {
		delete(trial.needs, other.Worker)
	}
	if !trial.fits(c, j) {
		return nil, false
	}
	for _, other := range slices.Backward(stoppable) {
		if trial.needs[other.Worker] = m.needs[other.Worker]; !trial.fits(c, j) {
			delete(trial.needs, other.Worker)
			out = append(out, other)
		}
	}
	return out, true
}

// reserveGPU is for a job whose turn it is and that fits nowhere. It keeps later jobs off the GPU
// that will be empty first, so that a stream of small jobs cannot starve a large one.
func (r *round) reserveGPU(j *jobs.Job) {
	if r.vram.waiting[j.ID] != nil {
		return
	}
	var best *sharedGPU
	for _, c := range r.idle {
		if g := r.vram.gpus[c.Worker]; g != nil && !g.reserved && r.may(c, j) && (best == nil || r.emptyAt(g) < r.emptyAt(best)) {
			best = g
		}
	}
	if best != nil {
		best.reserved, r.vram.waiting[j.ID] = true, best
	}
}

func (r *round) emptyAt(g *sharedGPU) (at int64) {
	for _, w := range g.Workers {
		at = max(at, r.freeAt[w])
	}
	return at
}

// dropReserved takes the workers of reserved GPUs out of the idle ones, so that the rest of a long
// queue is not searched in vain.
func (r *round) dropReserved() {
	r.idle = slices.DeleteFunc(r.idle, func(c jobs.Claim) bool {
		g := r.vram.gpus[c.Worker]
		if g != nil && g.reserved {
			r.busy = append(r.busy, c)
		}
		return g != nil && g.reserved
	})
}

// postpone is for forecasts, in which time passes. If a job does not fit on the worker's GPU yet,
// it keeps the worker waiting until the next job there ends, and returns true.
func (r *round) postpone(c jobs.Claim, j *jobs.Job) bool {
	g := r.vram.gpus[c.Worker]
	if g == nil {
		return false
	}
	g.reserved = false // A forecast takes the jobs strictly in turn.
	var next int64
	for _, w := range g.Workers {
		if at := r.freeAt[w]; at <= r.view.Now {
			delete(r.vram.needs, w)
		} else if r.vram.needs[w] > 0 && (next == 0 || at < next) {
			next = at
		}
	}
	if r.vram.fits(c, j) {
		return false
	}
	r.freeAt[c.Worker] = next
	return true
}

// reason explains the wait of a job that a worker would take now if its GPU had the memory. It
// returns "" for any other job.
func (m *vram) reason(j *jobs.Job, wait int64) string {
	g := m.waiting[j.ID]
	if g == nil || wait <= 0 {
		return ""
	}
	why := "Waiting for another job to free GPU memory."
	if _, measured := g.Peak(j.Form); !measured {
		why = "Waiting for a whole GPU, because this workflow's memory use hasn't been measured yet."
	}
	return fmt.Sprintf("%s Starts in about %s.", why, roughly(wait))
}
