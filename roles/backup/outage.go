package backup

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	probeEvery = 5 * time.Second // at most, and only while files are being opened
	// Readers wait for a probe until probeWait after its start. If nobody has asked for a minute, the
	// outage may be long over and a new connection is needed, so they wait for coldProbeWait.
	probeWait     = 500 * time.Millisecond
	coldProbeWait = 2 * time.Second
	coldAfter     = time.Minute
)

// breaker is a circuit breaker for streamed files. It keeps each of them from waiting for its own
// timeout while the target is down. The zero value means that the target is up.
type breaker struct {
	mu        sync.Mutex
	recovered chan struct{} // nil while the target is up; closed by the probe that succeeds
	nextProbe time.Time
	waitUntil time.Time // for the latest probe
}

// isOutage reports whether a request timed out or used up its retries. A refusal or a missing file
// is an answer.
func isOutage(err error) bool {
	e, ok := errors.AsType[*accessError](err)
	return ok && e.temporary
}

// trip marks the target as down. The next reader probes it, in case only one file was affected.
func (b *breaker) trip() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.recovered == nil {
		b.recovered, b.nextProbe = make(chan struct{}), time.Now()
	}
}

func (b *breaker) tripped() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.recovered != nil
}

// allow reports whether the target is up. While it is down, allow runs probe in the background when
// that is due. A probe outlives its caller, by at most openTimeout.
func (b *breaker) allow(ctx context.Context, probe func(context.Context) error) bool {
	b.mu.Lock()
	recovered, now := b.recovered, time.Now()
	if recovered != nil && !now.Before(b.nextProbe) {
		b.waitUntil = now.Add(probeWait)
		if now.Sub(b.nextProbe) > coldAfter {
			b.waitUntil = now.Add(coldProbeWait)
		}
		b.nextProbe = now.Add(probeEvery)
		go b.run(context.WithoutCancel(ctx), probe, recovered)
	}
	wait := b.waitUntil.Sub(now)
	b.mu.Unlock()
	if recovered == nil {
		return true
	}
	select {
	case <-recovered:
		return true
	case <-time.After(wait):
	case <-ctx.Done():
	}
	return false
}

func (b *breaker) run(ctx context.Context, probe func(context.Context) error, recovered chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if isOutage(probe(ctx)) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.recovered == recovered {
		close(recovered)
		b.recovered = nil
	}
}
