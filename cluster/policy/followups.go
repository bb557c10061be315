package policy

import (
	"math"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

const (
	recentJobs   = 60 // finished jobs that describe what the class is doing
	minPauses    = 3  // fewer don't show a habit
	maxPause     = 20 * 60 * second
	maxFollowUps = 60 // bounds a forecast's work
)

// followUps predicts the jobs that people will queue after seeing their results. In the fair
// order these can overtake a waiting job, so a forecast without them is too early.
type followUps struct {
	pause     int64 // the class's median from a result to that person's next job; 0 predicts nothing
	upcoming  []*head
	leastUsed int64 // see jobs.Table.LeastUsed
	total     int
	given     map[cluster.User]int // open jobs that have a worker
}

// predictFollowUps expects another job from each person who has just had a result, or is about to.
func (r *round) predictFollowUps() {
	v := r.view
	if v.Mode != Fair || v.Class.Mode == WindDown || len(r.heads) == 0 {
		return
	}
	recent := v.Jobs.Recent(recentJobs, isClassJob)
	r.followUps = followUps{pause: medianPause(recent), leastUsed: v.Jobs.LeastUsed(v.Now), given: map[cluster.User]int{}}
	seen := map[cluster.User]bool{}
	for _, j := range recent {
		stopped := v.Now >= j.Ended+2*r.followUps.pause
		if !seen[j.ID.User] && v.Jobs.Remaining(j.ID.User) == 0 && !stopped {
			r.addFollowUp(&j, max(j.Ended+r.followUps.pause, v.Now+r.followUps.pause/5))
		}
		seen[j.ID.User] = true
	}
	for _, j := range v.Jobs.Active() {
		r.followUp(&j, j.Worker)
	}
}

func isClassJob(j *jobs.Job) bool {
	return j.Priority != jobs.Overnight && j.Priority != jobs.Instructor && !j.PaidOnly
}

// medianPause takes finished jobs, newest first.
func medianPause(recent []jobs.Job) int64 {
	var pauses []int64
	nextQueued := map[cluster.User]int64{}
	for _, j := range recent {
		if pause := nextQueued[j.ID.User] - j.Ended; pause > 0 && pause < maxPause {
			pauses = append(pauses, pause)
		}
		nextQueued[j.ID.User] = j.Created
	}
	if len(pauses) < minPauses {
		return 0
	}
	slices.Sort(pauses)
	return pauses[len(pauses)/2]
}

// followUp notes that a worker has a job, and expects another if that was its owner's last.
func (r *round) followUp(j *jobs.Job, w cluster.WorkerID) {
	f, user := &r.followUps, j.ID.User
	if f.pause == 0 {
		return
	}
	f.given[user]++
	if isClassJob(j) && f.given[user] >= r.view.Jobs.Remaining(user) {
		r.addFollowUp(j, r.freeAt[w]+f.pause)
	}
}

func (r *round) addFollowUp(like *jobs.Job, at int64) {
	f := &r.followUps
	if f.total == maxFollowUps || like.ID.User == r.asking {
		return
	}
	f.total++
	h := r.hypothetical(jobs.ID{User: like.ID.User, Prompt: "follow-up " + strconv.Itoa(f.total)}, like, at)
	h.predicted = true
	f.upcoming = append(f.upcoming, h)
}

// hypothetical returns a job with another's workflow, as if it were queued at a time.
func (r *round) hypothetical(id jobs.ID, like *jobs.Job, at int64) *head {
	j := &jobs.Job{
		ID: id, State: jobs.Pending, Priority: like.Priority, Created: at, Order: math.MaxInt64, Seq: uint64(at),
		Form: like.Form, Classes: like.Classes, Models: like.Models, Recipe: like.Recipe,
	}
	return &head{person: r.person(id.User), job: j, load: j.LoadKey(), next: func() *jobs.Job { return nil }}
}

// firstWithFollowUps is first, with the follow-ups that have arrived by now. It returns nil if only those pass.
func (r *round) firstWithFollowUps(pass func(*head) bool) *head {
	r.followUps.upcoming = slices.DeleteFunc(r.followUps.upcoming, func(h *head) bool {
		arrived := h.job.Created <= r.view.Now
		if arrived {
			h.used = max(h.used, r.followUps.leastUsed)
			r.heads = append(r.heads, h)
		}
		return arrived
	})
	h := r.first(pass)
	if h != nil && h.predicted && r.first(func(h *head) bool { return !h.predicted && pass(h) }) == nil {
		return nil
	}
	return h
}
