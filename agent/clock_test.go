package agent_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// It moves the process's cluster.Now, so it must not run in parallel.
func TestServerThatStartsWithAWrongClockWarnsAndUsesTheRealTime(t *testing.T) {
	for _, wrongBy := range []time.Duration{11 * time.Hour, -11 * time.Hour} {
		t.Run(wrongBy.String(), func(t *testing.T) {
			control := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Date", time.Now().Add(-wrongBy).UTC().Format(http.TimeFormat))
			}))
			t.Cleanup(control.Close)
			t.Cleanup(cluster.AcceptClock)
			cfg := dev(t, t.TempDir())
			cfg.ControlURL = control.URL
			var firstUse sync.Once
			cfg.LogClock = func() time.Time {
				firstUse.Do(func() {
					if got := time.Since(cluster.Now()).Round(time.Hour); got != wrongBy {
						t.Errorf("the log's first time is %s behind the wall clock, want %s", got, wrongBy)
					}
				})
				return cluster.Now()
			}
			a := start(t, cfg)
			until(t, "a warning", func() bool {
				return slices.ContainsFunc(a.view().Attention, func(p status.Problem) bool { return p.Code == condition.ClockJumped.Code })
			})
		})
	}
}
