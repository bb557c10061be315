package agent

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// frontendEvery is the pause between two verifications of the frontend's files.
const frontendEvery = time.Minute

// frontendVerifier hashes the frontend's files in the background, so that the health check never waits for the disk.
type frontendVerifier struct {
	version func() string
	verify  func(interval time.Duration) (time.Time, error) // see frontend.Files.Verify
	zone    func() cluster.TimeZone
	last    atomic.Pointer[frontendResult]
}

type frontendResult struct {
	detail string
	err    error
}

// result returns the outcome of the last verification. The first one was done when the frontend was loaded.
func (v *frontendVerifier) result() (string, error) {
	if last := v.last.Load(); last != nil {
		return last.detail, last.err
	}
	return v.version() + ", all files verified at startup", nil
}

func (v *frontendVerifier) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(frontendEvery):
		}
		switch at, err := v.verify(0); {
		case err == nil:
			v.last.Store(&frontendResult{detail: fmt.Sprintf("%s, all files verified at %s", v.version(), v.zone().Stamp(at, time.TimeOnly))})
		case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE), errors.Is(err, syscall.ENOMEM):
			// An overloaded server says nothing about the files, so the last result still applies.
		default:
			v.last.Store(&frontendResult{err: err})
		}
	}
}
