package signin

import (
	"context"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster"
)

// turns lets few have their turn at once and chooses who is next: whoever signed in
// from there before; then whose neighbourhood had the fewest turns; then who has
// asked least. Of equals the last to come goes: a flood was there before.
type turns struct {
	mu      sync.Mutex
	free    int
	came    uint64 // rises with everybody who comes
	waiting []*turn
	had     map[string]int // turns of neighbourhoods since somebody last waited
}

// turn is one who waits.
type turn struct {
	known bool   // signed in from there before
	again bool   // has waited for a turn already
	asked int    // how often the same was asked from there before
	from  string // the neighbourhood, see neighbourhood
	// nobody is a made-up name. While others wait its turn takes the time that a turn
	// takes, beside theirs; and always if it is idle, since there were many from there.
	nobody, idle bool

	right bool // the password was: the turn does not count against others from there

	came uint64
	real bool          // it has a turn of its own, and must give it back
	now  chan struct{} // closed when its turn has come, or it has to go
	out  bool          // it has to go
}

const (
	maxWaiting = 500 // more than a class, less than a flood
	many       = 8   // turns of a neighbourhood that make a difference: people mistype
)

func newTurns(n int) *turns { return &turns{free: n, had: map[string]int{}} }

// take waits for a turn; give must be called after it. It returns errBusy when ctx
// ends, or too many wait who go before.
func (q *turns) take(ctx context.Context, t *turn) error {
	t.now = make(chan struct{})
	q.mu.Lock()
	q.came++
	t.came = q.came
	if q.free > 0 && t.idle {
		q.mu.Unlock()
		return nil
	}
	if q.free > 0 {
		q.free--
		q.had[t.from]++
		t.real = true
		q.mu.Unlock()
		return nil
	}
	q.waiting = append(q.waiting, t)
	if len(q.waiting) > maxWaiting {
		last := q.pop(func(a, b *turn) bool { return q.before(b, a) })
		last.out = true
		close(last.now)
	}
	q.mu.Unlock()
	select {
	case <-t.now:
	case <-ctx.Done():
		q.mu.Lock()
		i := slices.Index(q.waiting, t)
		if i >= 0 {
			q.waiting = slices.Delete(q.waiting, i, i+1)
		}
		q.mu.Unlock()
		if i < 0 && !t.out { // it came at the same moment
			q.give(t)
		}
		return errBusy
	}
	if t.out {
		return errBusy
	}
	return nil
}

var errBusy = cluster.Errorf(cluster.Unavailable, "Sign-in timed out because too many people are signing in at the same time. Try again.")

// give ends a turn and lets the next one go.
func (q *turns) give(t *turn) {
	if !t.real {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.right && q.had[t.from] > 0 {
		q.had[t.from]--
	}
	for len(q.waiting) > 0 {
		next := q.pop(q.before)
		q.had[next.from]++
		next.real = !next.nobody
		close(next.now)
		if next.real {
			return
		}
	}
	q.free++
	clear(q.had)
}

// isNext reports whether no waiter is ahead of t.
func (q *turns) isNext(t *turn) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !slices.ContainsFunc(q.waiting, func(other *turn) bool { return q.before(other, t) })
}

// pop takes the first out, by an order.
func (q *turns) pop(before func(a, b *turn) bool) *turn {
	first := 0
	for i, t := range q.waiting {
		if before(t, q.waiting[first]) {
			first = i
		}
	}
	t := q.waiting[first]
	q.waiting = slices.Delete(q.waiting, first, first+1)
	return t
}

func (q *turns) before(a, b *turn) bool {
	switch {
	case a.known != b.known:
		return a.known
	case q.had[a.from]/many != q.had[b.from]/many:
		return q.had[a.from] < q.had[b.from]
	case a.asked != b.asked:
		return a.asked < b.asked
	case a.again != b.again:
		return a.again
	}
	return a.came > b.came
}
