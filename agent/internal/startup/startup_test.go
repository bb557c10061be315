package startup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

type hasLeader bool

func (h hasLeader) Leader() cluster.NodeID {
	if h {
		return "a"
	}
	return ""
}

func TestHowLongARequestWaits(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		path                 string
		leader               bool
		arrives, opens, want time.Duration
	}{
		"until the gate opens":         {"/api/submit", false, 0, 3 * time.Second, 3 * time.Second},
		"not at an open gate":          {"/api/submit", true, 2 * time.Second, time.Second, 0},
		"for one election":             {"/api/users/ann/link", false, time.Second, never, electionTimeout - time.Second},
		"not when no leader came":      {"/api/import/v1", false, time.Minute, never, 0},
		"longer with a leader":         {"/api/import/v1", true, time.Minute, 75 * time.Second, 15 * time.Second},
		"not forever with a leader":    {"/api/jobs", true, 0, never, maxWait},
		"not for the status":           {"/api/status", true, 0, never, 0},
		"not for a recovery command":   {"/api/raft/take", false, 0, never, 0},
		"not for the dashboard's page": {"/", true, 0, never, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := NewGate(hasLeader(c.leader))
				defer time.AfterFunc(c.opens, g.Open).Stop()
				time.Sleep(c.arrives)
				began := time.Now()
				g.WaitForRoute(t.Context(), c.path)
				if got := time.Since(began); got != c.want {
					t.Errorf("waited %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestCancelledRequestStopsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		g, began := NewGate(hasLeader(true)), time.Now()
		g.Wait(ctx)
		if got := time.Since(began); got != time.Second || g.IsOpen() {
			t.Errorf("waited %s, want 1s; gate open: %v", got, g.IsOpen())
		}
	})
}
