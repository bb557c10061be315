package render

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Costs are in megapixels that are encoded, or work that takes as long.
const (
	// initialSpeed is in seconds for each unit of cost. It is optimistic, so that an untested server refuses little.
	initialSpeed = 0.015
	// speedWindow is the cost of the recent steps that the measured speed mostly depends on.
	speedWindow = 5000
)

// step is the work of one turn.
type step struct {
	cost   float64
	frames int64 // of the job that are finished after it
	run    func(context.Context) error
}

// queue gives each participant one step in turn. Of a participant's own jobs, the shortest goes first.
// It is not safe for concurrent use.
type queue struct {
	users []cluster.User // the first has the turn
	jobs  map[cluster.User][]*job
	speed float64
	wake  chan struct{} // signalled by add
	// previews only has a turn while this queue is empty.
	previews *queue
}

func newQueue() *queue {
	q := &queue{jobs: map[cluster.User][]*job{}, speed: initialSpeed, wake: make(chan struct{}, 1)}
	q.previews = &queue{jobs: map[cluster.User][]*job{}, speed: initialSpeed, wake: q.wake}
	return q
}

// lane returns q, or its queue of previews if j is one.
func (q *queue) lane(j *job) *queue {
	if j.light {
		return q.previews
	}
	return q
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func costOf(steps []step) (cost float64) {
	for _, s := range steps {
		cost += s.cost
	}
	return cost
}

func (q *queue) add(j *job) {
	own := q.jobs[j.user]
	if len(own) == 0 {
		q.users = append(q.users, j.user)
	}
	at := slices.IndexFunc(own, func(other *job) bool { return costOf(other.steps) > costOf(j.steps) })
	if at < 0 {
		at = len(own)
	}
	q.jobs[j.user] = slices.Insert(own, at, j)
	signal(q.wake)
}

func (j *job) queued() bool {
	return j != nil && j.queue != nil && slices.Contains(j.queue.jobs[j.user], j)
}

func (q *queue) remove(j *job) {
	q.jobs[j.user] = slices.DeleteFunc(q.jobs[j.user], func(other *job) bool { return other == j })
	if len(q.jobs[j.user]) == 0 {
		delete(q.jobs, j.user)
		q.users = slices.DeleteFunc(q.users, func(u cluster.User) bool { return u == j.user })
	}
}

// all returns the jobs in the order of their owners' turns.
func (q *queue) all() (all []*job) {
	for _, u := range q.users {
		all = append(all, q.jobs[u]...)
	}
	return all
}

// next returns the job that has the turn, or nil.
func (q *queue) next() *job {
	if len(q.users) == 0 {
		return nil
	}
	return q.jobs[q.users[0]][0]
}

// endTurn moves a participant to the back.
func (q *queue) endTurn(user cluster.User) {
	if i := slices.Index(q.users, user); i >= 0 {
		q.users = append(slices.Delete(q.users, i, i+1), user)
	}
}

// measure updates the speed from a finished step.
func (q *queue) measure(cost, seconds float64) {
	q.speed += (seconds/cost - q.speed) * min(1, cost/speedWindow)
}

// secondsLeft estimates when a queued job will end, if no more are added.
func (q *queue) secondsLeft(j *job) float64 {
	turns := 0
	for _, own := range q.jobs[j.user] {
		if turns += len(own.steps); own == j {
			break
		}
	}
	var cost float64
	for _, u := range q.users {
		left := turns
		for _, other := range q.jobs[u] {
			n := min(left, len(other.steps))
			cost, left = cost+costOf(other.steps[:n]), left-n
		}
		if u == j.user { // The job ends before the last turn of those behind it.
			turns--
		}
	}
	return cost * q.speed
}
