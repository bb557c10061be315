package courses

import (
	"context"
	"errors"
	"time"
)

// The pause after a failure doubles, because an attempt to archive reads the whole backup.
const (
	pollInterval = time.Second
	firstRetry   = 15 * time.Second
	longestRetry = 6 * time.Hour
)

// task is something that is due. Its key changes when the instructor asks for it again.
type task struct {
	key string
	run func(context.Context) error
}

// errNotStarted is the result of an attempt that did no work, and can be repeated immediately.
var errNotStarted = errors.New("the workshop data is not up to date")

// repeat runs the tasks that are due, one at a time, until ctx ends.
func repeat(ctx context.Context, due func() []task) {
	type retry struct {
		at    time.Time
		pause time.Duration
	}
	var retries map[string]retry
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pollInterval):
		}
		next := map[string]retry{}
		for _, t := range due() {
			r := retries[t.key]
			if !time.Now().Before(r.at) {
				if err := t.run(ctx); err != nil && !errors.Is(err, errNotStarted) {
					r.pause = min(max(2*r.pause, firstRetry), longestRetry)
					r.at = time.Now().Add(r.pause)
				}
			}
			next[t.key] = r
		}
		retries = next
	}
}
