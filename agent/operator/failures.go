package operator

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// failures remembers which of the leader's periodic tasks are failing, for the dashboard.
type failures struct {
	mu     sync.Mutex
	byTask map[string]failure
}

type failure struct {
	err         error
	since, last time.Time
}

const (
	// reportAfter keeps an error that the next round overcomes off the dashboard.
	reportAfter = 10 * time.Second
	// forgetAfter drops the error of a task that is no longer being tried.
	forgetAfter = 6 * time.Minute

	taskWake = "wake"
)

// record notes the outcome of a task, and reports whether it has just begun to fail.
func (f *failures) record(task string, err error) (began bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.byTask, task)
		return false
	}
	if f.byTask == nil {
		f.byTask = map[string]failure{}
	}
	now, entry := time.Now(), f.byTask[task]
	if began = now.Sub(entry.last) > forgetAfter; began {
		entry.since = now
	}
	entry.err, entry.last = err, now
	f.byTask[task] = entry
	return began
}

func (f *failures) problems() (out []status.Problem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, task := range slices.Sorted(maps.Keys(f.byTask)) {
		entry := f.byTask[task]
		if time.Since(entry.since) < reportAfter || time.Since(entry.last) > forgetAfter {
			continue
		}
		kind := condition.BackgroundTaskFailing
		if task == taskWake {
			kind = condition.WakeFailing
		}
		detail := "the " + task + " task is failing: " + cluster.Plain(entry.err.Error(), 400)
		out = append(out, kind.New(condition.Args{Name: task, Since: entry.since.UnixMilli(), Detail: detail}))
	}
	return out
}
