package ffmpeg

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Limits on waiting for a turn.
const (
	maxWait       = 30 * time.Second
	maxRunsOfUser = 32 // running and waiting; more than a browser gets served at once over HTTP/2
)

// ErrBusy reports that a run did not get its turn.
var ErrBusy = errors.New("too many previews are being generated")

// limiter admits a fixed number of runs at once. Each user competes with one run at a time, so
// that a workflow with many loaders does not hold up everyone else's previews.
type limiter struct {
	slots chan struct{}

	mu    sync.Mutex
	users map[cluster.User]*userQueue
}

type userQueue struct {
	turn chan struct{}
	runs int
}

func newLimiter(slots int) *limiter {
	return &limiter{slots: make(chan struct{}, slots), users: map[cluster.User]*userQueue{}}
}

// acquire waits for a slot. The caller must release it.
func (l *limiter) acquire(ctx context.Context, user cluster.User) (release func(), err error) {
	q := l.join(user)
	if q == nil {
		return nil, ErrBusy
	}
	ctx, cancel := context.WithTimeoutCause(ctx, maxWait, ErrBusy)
	defer cancel()
	select {
	case q.turn <- struct{}{}:
	case <-ctx.Done():
		l.leave(user)
		return nil, context.Cause(ctx)
	}
	endTurn := func() {
		<-q.turn
		l.leave(user)
	}
	select {
	case l.slots <- struct{}{}:
	case <-ctx.Done():
		endTurn()
		return nil, context.Cause(ctx)
	}
	return func() {
		<-l.slots
		endTurn()
	}, nil
}

// join returns the user's queue, or nil if it is full.
func (l *limiter) join(user cluster.User) *userQueue {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.users[user]
	if q == nil {
		q = &userQueue{turn: make(chan struct{}, 1)}
		l.users[user] = q
	}
	if q.runs == maxRunsOfUser {
		return nil
	}
	q.runs++
	return q
}

func (l *limiter) leave(user cluster.User) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users[user].runs--
	if l.users[user].runs == 0 {
		delete(l.users, user)
	}
}
