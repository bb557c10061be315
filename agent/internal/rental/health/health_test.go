package health_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	minute = 60_000
	start  = 1000 * minute
)

// Each case holds its facts from start on, and gives the first minute of each verdict, or -1.
func TestDeadlines(t *testing.T) {
	ordered := operations.Rented{Requested: start}
	joined := operations.Rented{Requested: start, Joined: start}
	ready := operations.Rented{Requested: start, Joined: start, Ready: start}
	for name, c := range map[string]struct {
		facts           health.Facts
		overdue, failed int64
		why             operations.Reason
	}{
		"working":            {health.Facts{Row: ready, Online: true, Answering: true}, -1, -1, ""},
		"never joins":        {health.Facts{Row: ordered}, -1, 20, operations.ReleasedNotJoined},
		"slow retry":         {health.Facts{Row: joined, Online: true, Failing: health.SetupFailed}, -1, 60, operations.ReleasedNotReady},
		"step keeps failing": {health.Facts{Row: joined, Online: true, Failing: health.MountFailed, FailingFor: 4 * minute}, -1, 0, health.MountFailed},
		"dies in setup":      {health.Facts{Row: joined}, 2, 10, operations.ReleasedSilent},
		"dies":               {health.Facts{Row: ready}, 2, 10, operations.ReleasedSilent},
		"dies unneeded":      {health.Facts{Row: ready, UnneededSince: start}, 2, 6, operations.ReleasedSilent},
		"first restart":      {health.Facts{Row: ready, Online: true, Starting: true, Restarts: 1}, 5, 10, operations.ReleasedSilent},
		"second restart":     {health.Facts{Row: ready, Online: true, Starting: true, Restarts: 2}, 2, 10, operations.ReleasedSilent},
		"installs":           {health.Facts{Row: ready, Online: true, Installing: true, Restarts: 1}, 10, 10, operations.ReleasedSilent},
		"crashes, downloads": {health.Facts{Row: ready, Online: true, Installing: true, Restarts: 3}, 2, 10, operations.ReleasedSilent},
		"full disk":          {health.Facts{Row: ready, Online: true, DiskFull: true}, 2, 5, health.DiskFull},
		"server cut off":     {health.Facts{Row: ready, Observer: health.Observer{Unsure: true}}, -1, -1, ""},
		"after an outage":    {health.Facts{Row: ready, Observer: health.Observer{OutageEnded: start + 30*minute}}, 32, 40, operations.ReleasedInterrupted},
	} {
		overdue, failed, why := int64(-1), int64(-1), operations.Reason("")
		c.facts.LastSeen, c.facts.LastAnswered = start, start
		for elapsed := int64(120); elapsed >= 0; elapsed-- {
			c.facts.Now = start + elapsed*minute
			h := health.Assess(c.facts)
			if h.Overdue {
				overdue = elapsed
			}
			if h.Failure != "" {
				failed, why = elapsed, h.Failure
			}
		}
		if overdue != c.overdue || failed != c.failed || why != c.why {
			t.Errorf("%s: got %d, %d and %q, want %d, %d and %q", name, overdue, failed, why, c.overdue, c.failed, c.why)
		}
	}
}
