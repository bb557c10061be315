//go:build linux || darwin

package cluster

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// ClockTolerance is how far the wall clock can move without counting as a jump.
const ClockTolerance = time.Minute

// clockReading holds the wall clock, and a clock that can't be set and keeps running during sleep.
type clockReading struct{ wall, elapsed time.Duration }

// jumpTo returns how far the wall clock was set between two readings, or 0 if that is tolerable.
func (r clockReading) jumpTo(later clockReading) time.Duration {
	if jump := later.wall - r.wall - (later.elapsed - r.elapsed); jump.Abs() > ClockTolerance {
		return jump
	}
	return 0
}

var (
	processStart = time.Now()
	clockMu      sync.Mutex
	trustedClock = readClock()
)

func readClock() clockReading {
	now := time.Now()
	return clockReading{wall: now.Round(0).Sub(processStart), elapsed: now.Sub(processStart) + timeAsleep()}
}

// timeAsleep returns how long the machine has been suspended, which Go's monotonic clock does not count.
func timeAsleep() time.Duration {
	var total, awake unix.Timespec
	if unix.ClockGettime(clockWithSleep, &total) != nil || unix.ClockGettime(clockWithoutSleep, &awake) != nil {
		return 0
	}
	return time.Duration(total.Nano() - awake.Nano())
}

// ClockJump returns how far the wall clock has been set since the process started, or how wrong CorrectClock found it.
func ClockJump() time.Duration {
	clockMu.Lock()
	defer clockMu.Unlock()
	return trustedClock.jumpTo(readClock())
}

// AcceptClock makes Now follow the wall clock again after a jump.
func AcceptClock() { CorrectClock(0) }

// CorrectClock treats the wall clock as having jumped, because a trusted outside time shows it to be that far ahead.
func CorrectClock(ahead time.Duration) {
	clockMu.Lock()
	defer clockMu.Unlock()
	trustedClock = readClock()
	trustedClock.wall -= ahead
}

// Now is time.Now without ClockJump. Use it for times that are stored in the tables or compared with theirs.
// During a jump, it can't be compared with time.Now.
func Now() time.Time {
	if jump := ClockJump(); jump != 0 {
		return time.Now().Round(0).Add(-jump)
	}
	return time.Now()
}
