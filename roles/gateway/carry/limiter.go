package carry

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Preparing an export reads every workflow in it, so few do that at once and the others wait.
// Sending one is cheap but can take an hour on a slow connection, so a whole class can download
// at once. The listener closes a connection that stalls, which frees its slot.
const (
	maxExports        = 64
	maxExportsPerUser = 3
	maxPreparing      = 4
	maxPrepareWait    = 2 * time.Minute
)

var (
	errUserExports = cluster.Errorf(cluster.Quota, "You already have %d exports downloading. Wait for one to finish, or cancel one in your browser's downloads, then try again.", maxExportsPerUser)
	errBusy        = cluster.Errorf(cluster.Unavailable, "The server is busy with other exports. Try again in a minute.")
)

// limiter bounds the exports of one gateway.
type limiter struct {
	preparing chan struct{} // a semaphore

	mu     sync.Mutex
	total  int
	byUser map[cluster.User]int
}

func newLimiter() *limiter {
	return &limiter{preparing: make(chan struct{}, maxPreparing), byUser: map[cluster.User]int{}}
}

// acquire takes a slot for a whole export, or refuses immediately. Calling release again is harmless.
func (l *limiter) acquire(user cluster.User) (release func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.byUser[user] == maxExportsPerUser:
		return nil, errUserExports
	case l.total == maxExports:
		return nil, errBusy
	}
	l.total++
	l.byUser[user]++
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.total--
		l.byUser[user]--
		if l.byUser[user] == 0 {
			delete(l.byUser, user)
		}
	}), nil
}

// awaitTurn waits, in order of arrival, until an export may be prepared.
func (l *limiter) awaitTurn(ctx context.Context) (done func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, maxPrepareWait)
	defer cancel()
	select {
	case l.preparing <- struct{}{}:
		return func() { <-l.preparing }, nil
	case <-ctx.Done():
		return nil, errBusy
	}
}

// slotBody is a response body that holds its export's slot until the server closes it.
type slotBody struct {
	io.ReadCloser
	release func()
}

func (b slotBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}
