package restart_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/internal/restart"
)

var (
	errStart = errors.New("the key has been used")
	discard  = slog.New(slog.DiscardHandler)
)

func begin(dir string) *restart.Attempt { return restart.Begin(dir, time.Time{}, discard) }

func TestPausesGrowAcrossProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var got []int
		for range 9 {
			pause := begin(dir).Failed(errStart)
			got = append(got, int(pause.Seconds()))
			time.Sleep(pause)
		}
		if want := []int{0, 1, 3, 7, 15, 31, 60, 60, 60}; !slices.Equal(got, want) {
			t.Errorf("pauses = %v, want %v", got, want)
		}
	})
}

// Units written by earlier releases give up after 20 starts in ten minutes.
func TestPausesStayWithinTheOldUnitsStartLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, starts := t.TempDir(), 0
		for first := time.Now(); time.Since(first) < 10*time.Minute; starts++ {
			time.Sleep(begin(dir).Failed(errStart) + 2*time.Second)
		}
		if starts >= 20 {
			t.Errorf("%d starts in ten minutes", starts)
		}
	})
}

func TestSeriesEnds(t *testing.T) {
	for name, next := range map[string]func(t *testing.T, dir string) *restart.Attempt{
		"after a reset":    func(_ *testing.T, dir string) *restart.Attempt { begin(dir).Reset(); return begin(dir) },
		"after a long gap": func(_ *testing.T, dir string) *restart.Attempt { time.Sleep(time.Hour); return begin(dir) },
		"after a reboot":   func(_ *testing.T, dir string) *restart.Attempt { return restart.Begin(dir, time.Now(), discard) },
		"if the record is damaged": func(t *testing.T, dir string) *restart.Attempt {
			if err := os.WriteFile(filepath.Join(dir, restart.File), []byte("{"), 0o600); err != nil {
				t.Fatal(err)
			}
			return begin(dir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				for range 3 {
					time.Sleep(begin(dir).Failed(errStart))
				}
				if pause := next(t, dir).Failed(errStart); pause != 0 {
					t.Errorf("pause = %v, want a new series", pause)
				}
			})
		})
	}
}

func TestFailureThatCannotBeRecordedStillPauses(t *testing.T) {
	for _, dir := range []string{"", filepath.Join(t.TempDir(), "missing")} {
		if pause := begin(dir).Failed(errStart); pause == 0 {
			t.Errorf("no pause with the state folder %q", dir)
		}
	}
}

func TestDeadManRunsOnceAcrossFailedStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, first := t.TempDir(), time.Now()
		var runs []time.Duration
		hook := func(context.Context) error {
			runs = append(runs, time.Since(first))
			return nil
		}
		for time.Since(first) < time.Hour {
			attempt := begin(dir)
			attempt.WatchDeadMan(t.Context(), 15*time.Minute, hook)()
			time.Sleep(attempt.Failed(errStart))
		}
		if len(runs) != 1 || runs[0] < 15*time.Minute || runs[0] > 16*time.Minute {
			t.Errorf("the hook ran at %v, want once, in the 16th minute", runs)
		}
	})
}

func TestDeadManIsRetriedWhileTheStartIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := time.Now()
		var runs []time.Duration
		stop := begin(t.TempDir()).WatchDeadMan(t.Context(), 15*time.Minute, func(context.Context) error {
			if runs = append(runs, time.Since(first)); len(runs) < 3 {
				return errors.New("the provider is not responding")
			}
			return nil
		})
		time.Sleep(time.Hour)
		stop()
		if want := []time.Duration{15 * time.Minute, 16 * time.Minute, 17 * time.Minute}; !slices.Equal(runs, want) {
			t.Errorf("the hook ran at %v, want %v", runs, want)
		}
	})
}

func TestDeadManDoesNotRunAfterTheAgentStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stop := begin(t.TempDir()).WatchDeadMan(t.Context(), 15*time.Minute, func(context.Context) error {
			t.Error("the hook ran")
			return nil
		})
		time.Sleep(14 * time.Minute)
		stop()
		time.Sleep(time.Hour)
	})
}

func TestDeadManCountsCrashesSoonAfterAStart(t *testing.T) {
	for name, tc := range map[string]struct {
		uptime time.Duration
		want   int
	}{"crash loop": {90 * time.Second, 1}, "occasional crashes": {6 * time.Minute, 0}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, runs := t.TempDir(), 0
				for first := time.Now(); time.Since(first) < 30*time.Minute; {
					attempt := begin(dir)
					attempt.WatchDeadMan(t.Context(), 15*time.Minute, func(context.Context) error { runs++; return nil })()
					attempt.Started(t.Context(), 15*time.Minute)
					time.Sleep(tc.uptime)
					// A crash ends the process's timers, so the next process gets a copy of the folder.
					crashed := dir
					dir = t.TempDir()
					if err := os.CopyFS(dir, os.DirFS(crashed)); err != nil {
						t.Fatal(err)
					}
				}
				if runs != tc.want {
					t.Errorf("the hook ran %d times, want %d", runs, tc.want)
				}
			})
		})
	}
}
