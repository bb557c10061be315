package capacity

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
)

const (
	// loadWindow is the time over which the arrival of work is measured.
	loadWindow = 10 * minute
	// assumedSetup applies until a rented machine has become ready.
	assumedSetup = 10 * minute
	// setupSamples is the number of recent machines whose setup times count.
	setupSamples = 5
)

// Load describes the work that more GPUs would speed up. It leaves out overnight renders, jobs for
// reserved workers, and jobs that are on hold or that no machine can run. Durations are in milliseconds.
type Load struct {
	Backlog int64   // the GPU time of the waiting jobs
	Rate    float64 // the number of workers that the work queued during loadWindow would occupy
	// SteadyRate is Rate without bursts, and falls as soon as people stop queuing.
	SteadyRate float64
	PeakRate   float64 // the highest SteadyRate of this class

	Workers  int     // that are taking jobs
	Starting []int64 // for each machine that is not ready, the time until it should be
	Size     int     // the workers of one new machine
	Setup    int64   // from ordering a machine until it has loaded its first models

	LastWaiting int64 // when a job last waited
	LastHeld    int64 // when a job was last on hold
	LongSince   int64 // since when another machine has been called for, or 0
}

// waitAt forecasts the wait of a job that is queued after a delay, if some machines are ordered now.
// Work is assumed to keep arriving, but no faster than it is done now, because people mostly wait
// for one result before they queue the next job.
func (l Load) waitAt(delay int64, ordered int) int64 {
	workers := l.Workers
	backlog := l.Backlog + int64((min(l.SteadyRate, float64(workers))-float64(workers))*float64(delay))
	for _, ready := range slices.Concat(l.Starting, slices.Repeat([]int64{l.Setup}, ordered)) {
		workers += l.Size
		backlog -= int64(l.Size) * max(0, delay-ready)
	}
	return max(0, backlog) / int64(max(1, workers))
}

// setupTime returns the median time that the newest rented machines took to become ready.
func setupTime(rows []operations.Rented) int64 {
	var times []int64
	for _, row := range slices.Backward(rows) {
		if !row.Adopted && row.Ready > row.Requested && len(times) < setupSamples {
			times = append(times, row.Ready-row.Requested)
		}
	}
	if len(times) == 0 {
		return assumedSetup
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// recentWork summarises the recent and waiting jobs.
type recentWork struct {
	waiting         map[jobs.ID]waitingJob
	pending         []jobs.ID // the waiting jobs, including those on hold
	older, newer    int       // the running and finished jobs that were queued in each half of loadWindow
	done, doneTotal int64     // the jobs that finished during loadWindow, and their GPU time
	firstLoad       int64     // see jobs.Table.FirstLoad
}

type waitingJob struct{ queued, gpuTime int64 }

func (r *recentWork) countArrival(age int64) {
	switch {
	case age < loadWindow/2:
		r.newer++
	case age < loadWindow:
		r.older++
	}
}

// readWork returns nil unless the workshop rents instances and has a forecast.
func (c *Controller) readWork(o *observation, forecast *policy.Forecast) *recentWork {
	if forecast == nil || !rentsMachines(o.Renting) {
		return nil
	}
	r := &recentWork{}
	c.Jobs(func(t *jobs.Table) { r.read(t, forecast, o.Now) })
	return r
}

func (r *recentWork) read(t *jobs.Table, forecast *policy.Forecast, now int64) {
	// Where a waiting job will run is not decided yet. followLoad counts only those that need a GPU.
	counts := func(j *jobs.Job) bool { return j.Priority != jobs.Overnight && (j.State == jobs.Pending || !j.NoGPU) }
	r.waiting, r.firstLoad = map[jobs.ID]waitingJob{}, t.FirstLoad()
	for _, told := range forecast.Told {
		if j, ok := t.Job(told.Job); ok && told.Start > 0 && j.State == jobs.Pending && counts(&j) {
			r.waiting[j.ID] = waitingJob{queued: j.Created, gpuTime: told.Load + told.Run}
		}
	}
	t.Waiting(func(j *jobs.Job) bool {
		if j.State == jobs.Pending && counts(j) && !j.PaidOnly { // waiting for a reserved worker is no hold
			r.pending = append(r.pending, j.ID)
		}
		return true
	})
	t.Held(func(j *jobs.Job) bool {
		if counts(j) {
			r.countArrival(now - j.Created)
		}
		return true
	})
	finished := func(j *jobs.Job) bool {
		return j.State == jobs.Done && j.Started > 0 && now-j.Ended < loadWindow && counts(j)
	}
	for _, j := range t.Recent(policy.MaxForecast, finished) {
		r.countArrival(now - j.Created)
		r.done, r.doneTotal = r.done+1, r.doneTotal+cmp.Or(j.GpuDone, j.Ended)-j.Started
	}
}

// followLoad sets o.Load. It requires c.mu, and the memory of this observation's machines and jobs.
func (c *Controller) followLoad(o *observation, r *recentWork) {
	m := &c.memory
	spareSince := m.spareSince
	m.spareSince = map[string]int64{}
	if r == nil {
		m.longSince, o.Load.LastWaiting = 0, cmp.Or(m.lastWaiting, m.since)
		return
	}
	l := Load{Setup: setupTime(o.table.Renting.Machines) + r.firstLoad, Size: 1}
	sampled := r.done
	for id, j := range r.waiting {
		// A job that an idle rented machine did not take would not run on another either.
		if _, declined := m.refused[id]; m.waiting[id] != 0 && !declined {
			l.Backlog, sampled, m.lastWaiting = l.Backlog+j.gpuTime, sampled+1, o.Now
			r.countArrival(o.Now - j.queued)
		}
	}
	perJob := float64(r.doneTotal+l.Backlog) / float64(max(1, sampled)) / loadWindow
	l.Rate = perJob * float64(r.older+r.newer)
	l.SteadyRate = min(l.Rate, 3*perJob*float64(min(r.older, r.newer)))
	if m.peakClass != o.ClassUntil {
		m.peakClass, m.peakRate = o.ClassUntil, 0
	}
	m.peakRate = max(m.peakRate, l.SteadyRate)
	l.PeakRate = m.peakRate

	for i := range o.Machines {
		machine := &o.Machines[i]
		member, _ := o.member(machine.Name)
		machine.Workers = len(member.Ready())
		if machine.SettingUp && !o.holdsJobs(machine.Name) { // Its ComfyUI answers before it has the models.
			machine.Workers = 0
		}
		switch {
		case machine.Leaving, machine.Unusable, machine.DrainedBy != "":
		case machine.Kind != Rented:
			if machine.Available && o.Now-m.machines[member.Name].lastJob < loadWindow { // otherwise it may not suit these jobs
				l.Workers += machine.Workers
			}
		case machine.Workers == 0:
			l.Starting = append(l.Starting, max(0, machine.Requested+l.Setup-o.Now))
		default:
			l.Workers, l.Size = l.Workers+machine.Workers, max(l.Size, machine.Workers)
		}
	}
	if slices.ContainsFunc(r.pending, func(id jobs.ID) bool { return m.waiting[id] == 0 }) {
		m.lastHeld = o.Now
	}
	l.LastWaiting, l.LastHeld = cmp.Or(m.lastWaiting, m.since), m.lastHeld
	o.Load = l
	for i := range o.Machines {
		if machine := &o.Machines[i]; o.isSpare(*machine) {
			machine.SpareSince = cmp.Or(spareSince[machine.Name], o.Now)
			m.spareSince[machine.Name] = machine.SpareSince
		}
	}
	if !o.waitIsLong() {
		m.longSince = 0
		return
	}
	m.longSince = cmp.Or(m.longSince, o.Now)
	o.Load.LongSince = m.longSince
}
