package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyASetClockIsAJump(t *testing.T) {
	const night = 11 * time.Hour
	for name, c := range map[string]struct {
		later clockReading
		want  time.Duration
	}{
		"running, stopped or asleep": {clockReading{wall: night, elapsed: night}, 0},
		"a small correction":         {clockReading{wall: night + 20*time.Second, elapsed: night}, 0},
		"forward":                    {clockReading{wall: night + time.Minute, elapsed: time.Minute}, night},
		"back":                       {clockReading{wall: time.Minute - night, elapsed: time.Minute}, -night},
	} {
		if got := (clockReading{}).jumpTo(c.later); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestNowIgnoresAJumpUntilItIsAccepted(t *testing.T) {
	defer AcceptClock()
	for _, jump := range []time.Duration{11 * time.Hour, -11 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			trustedClock.wall -= jump
			for range 2 {
				if off := time.Since(Now()).Round(time.Minute); off != jump {
					t.Errorf("the wall clock is %s ahead of Now, want %s", off, jump)
				}
				time.Sleep(48 * time.Hour)
			}
			if AcceptClock(); !Now().Equal(time.Now()) {
				t.Errorf("after accepting it, the jump is still %s", ClockJump())
			}
		})
	}
}
