package doctor

import (
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	confirmClockEvery = 15 * time.Second
	// trustClockAfter applies without a coordination server to ask.
	trustClockAfter = time.Hour
)

// WatchClock reports a server's clock that has jumped, or is behind the table time that it leads. Once the
// tailnet's coordination server confirms that clock, the workshop follows it.
func WatchClock(cfg *config.Config, tables *state.Machine, leads func() bool, propose cluster.Proposer) life.Check {
	problem := func() error {
		if jump := cluster.ClockJump().Round(time.Minute); jump != 0 {
			return cluster.Errorf(cluster.Unavailable, "the clock has jumped by %s, which the workshop is ignoring until the new time is confirmed", jump)
		}
		_, at := tables.Applied()
		if ahead := time.UnixMilli(at).Sub(cluster.Now()); leads() && ahead > cluster.ClockTolerance {
			return cluster.Errorf(cluster.Unavailable, "the workshop's latest changes are dated %s ahead of the clock", ahead.Round(time.Minute))
		}
		return nil
	}
	fine, asked := time.Now(), time.Time{}
	return life.Check{
		Name: condition.ClockJumped.HealthCheck, Every: time.Second, Fresh: time.Minute, When: func() bool { return problem() != nil },
		Do: func(ctx context.Context) (string, error) {
			if err := problem(); err == nil {
				fine = time.Now()
				return "", nil
			} else if time.Since(asked) < confirmClockEvery {
				return "", err
			}
			asked = time.Now()
			signs := (&patient{Config: cfg}).control(ctx)
			if signs == nil && time.Since(fine) > trustClockAfter || slices.ContainsFunc(signs, func(s sign) bool { return s.Check == "clock" && s.Fault == "" }) {
				if cluster.AcceptClock(); problem() != nil {
					_, _ = propose.Propose(ctx, &state.RewindTime{To: cluster.Now().UnixMilli()}) // If it fails, the problem remains.
				}
			}
			return "", problem()
		},
	}
}
