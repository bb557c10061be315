// Package restart tracks failed starts across processes. The service manager restarts the agent
// without limit; this package spaces out those attempts, and runs the dead-man hook on a machine
// that never gets as far as joining the workshop.
package restart

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/folder"
)

// File is in the state folder, and describes the current series of failed starts.
const File = "start-failures.json"

const (
	maxPause = time.Minute
	// maxGap is the longest time between two attempts of one series.
	maxGap = 5 * time.Minute
	// hookRetry is the pause after a dead-man hook that failed.
	hookRetry = time.Minute
	// pauseWithoutRecord applies when the series cannot be stored, so its length is unknown.
	pauseWithoutRecord = 10 * time.Second
)

// series is the content of File.
type series struct {
	Count   int       `json:"count"`
	Error   string    `json:"error"`
	First   time.Time `json:"first"` // when the first attempt began
	Last    time.Time `json:"last"`  // when the latest attempt began or failed
	HookRan bool      `json:"dead_man_ran,omitempty"`
}

// Attempt is one start of the agent.
type Attempt struct {
	path string // "" if the state folder is unknown
	log  *slog.Logger

	mu     sync.Mutex
	series series
}

// Begin continues the series of failures in stateDir, unless it ended long ago or before the
// machine booted.
func Begin(stateDir string, booted time.Time, log *slog.Logger) *Attempt {
	a := &Attempt{log: log, series: series{First: time.Now()}}
	if stateDir == "" {
		return a
	}
	a.path = filepath.Join(stateDir, File)
	var earlier series
	if raw, err := os.ReadFile(a.path); err == nil && json.Unmarshal(raw, &earlier) == nil {
		if gap := time.Since(earlier.Last); gap >= 0 && gap <= maxGap && earlier.First.After(booted) && earlier.Count >= 0 {
			a.series = earlier
		}
	}
	return a
}

// LastFailure returns the error of the latest start in stateDir, or "" if none is recorded.
func LastFailure(stateDir string) string {
	var s series
	if raw, err := os.ReadFile(filepath.Join(stateDir, File)); err != nil || json.Unmarshal(raw, &s) != nil {
		return ""
	}
	return s.Error
}

// Failed records the failure and returns how long to wait before exiting. The first failure has
// no pause, so that the command that started the service reports it at once.
func (a *Attempt) Failed(cause error) (pause time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.series.Count++
	a.series.Error, a.series.Last = cause.Error(), time.Now()
	if err := a.save(); err != nil {
		a.log.Warn("could not record the failed start", "err", err)
		return pauseWithoutRecord
	}
	return min(time.Second<<min(a.series.Count-1, 10)-time.Second, maxPause)
}

// Started ends the pauses at once, but the series only when the agent has stayed up or ctx ends.
// The dead-man timer therefore keeps running while the agent crashes soon after every start.
func (a *Attempt) Started(ctx context.Context, deadManAfter time.Duration) {
	a.mu.Lock()
	a.series.Count, a.series.Error = 0, ""
	a.mu.Unlock()
	a.checkpoint()
	go func() {
		select {
		case <-time.After(min(deadManAfter/3, maxGap)):
		case <-ctx.Done():
		}
		a.Reset()
	}()
}

// checkpoint stores the series, so that it survives a crash.
func (a *Attempt) checkpoint() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.series.Last = time.Now()
	if err := a.save(); err != nil { // On the first start, the state folder does not exist yet.
		a.log.Debug("could not record this start", "err", err)
	}
}

// Reset ends the series: the agent is running, or an operator has stopped it.
func (a *Attempt) Reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.series = series{First: time.Now()}
	if err := os.Remove(a.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("could not remove the record of failed starts", "err", err)
	}
}

func (a *Attempt) save() error {
	if a.path == "" {
		return errors.New("the state folder is unknown")
	}
	raw, err := json.Marshal(a.series)
	if err != nil {
		return err
	}
	return folder.Write(a.path, append(raw, '\n'))
}

// WatchDeadMan runs hook once the series has lasted for the given time, and again until it
// succeeds. The returned function ends the watch. It lets a hook that is due or running finish
// first, because a failing start can be over in milliseconds. Only ctx interrupts a hook.
func (a *Attempt) WatchDeadMan(ctx context.Context, after time.Duration, hook func(context.Context) error) (stop func()) {
	a.checkpoint()
	a.mu.Lock()
	due, ran := a.series.First.Add(after), a.series.HookRan
	a.mu.Unlock()
	stopping, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for !ran {
			select {
			case <-time.After(time.Until(due)):
			case <-stopping:
				if time.Now().Before(due) {
					return
				}
			}
			if ctx.Err() != nil {
				return
			}
			ran, due = a.runHook(ctx, hook), time.Now().Add(hookRetry)
		}
	}()
	return sync.OnceFunc(func() {
		close(stopping)
		<-done
	})
}

func (a *Attempt) runHook(ctx context.Context, hook func(context.Context) error) (succeeded bool) {
	a.log.Warn("running a hook command", "event", "dead-man", "why", "this machine cannot join the workshop, or keeps crashing")
	if err := hook(ctx); err != nil {
		a.log.Error("a hook command failed", "event", "dead-man", "err", err)
		return false
	}
	a.mu.Lock()
	a.series.HookRan = true
	a.mu.Unlock()
	a.checkpoint()
	return true
}
