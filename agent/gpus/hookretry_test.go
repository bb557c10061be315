package gpus

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
)

// runsOfFailingHook returns the minutes, within half an hour, in which a hook that fails twice runs.
func runsOfFailingHook(t *testing.T, cfg config.Config, released bool) (minutes []int) {
	t.Helper()
	w, now, _ := dog(t, cfg)
	start := *now
	w.run = func(context.Context, string, string) error {
		minutes = append(minutes, int(now.Sub(start).Minutes()))
		if len(minutes) < 3 {
			return errors.New("the provider is down")
		}
		return nil
	}
	w.released.Store(released)
	for range 30 {
		*now = now.Add(time.Minute)
		w.look(t.Context())
	}
	return minutes
}

func TestHookThatFailsAtTheEndOfClassIsRetried(t *testing.T) {
	if got := runsOfFailingHook(t, config.Config{IdleAfter: time.Hour, IdleHook: "off"}, true); !slices.Equal(got, []int{1, 6, 11}) {
		t.Errorf("ran in minutes %v, want 1, 6 and 11", got)
	}
}

func TestDeadManHookThatFailsIsRetried(t *testing.T) {
	if got := runsOfFailingHook(t, config.Config{DeadManAfter: 10 * time.Minute, DeadManHook: "off"}, false); !slices.Equal(got, []int{10, 15, 20}) {
		t.Errorf("ran in minutes %v, want 10, 15 and 20", got)
	}
}
