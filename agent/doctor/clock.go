package doctor

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	confirmClockEvery = 15 * time.Second
	firstAnswerWithin = 2 * time.Second // how long start-up waits for the time, and the pause until it is known
	// trustClockAfter applies without a coordination server to ask.
	trustClockAfter = time.Hour
)

// ConfirmClock makes cluster.Now follow the tailnet's coordination server, before a starting server acts on the time.
func ConfirmClock(ctx context.Context, cfg *config.Config) {
	ctx, cancel := context.WithTimeout(ctx, firstAnswerWithin)
	defer cancel()
	followControl((&patient{Config: cfg}).control(ctx))
}

// followControl corrects cluster.Now, and reports whether the signs had the time.
func followControl(signs []sign) bool {
	i := slices.IndexFunc(signs, func(s sign) bool { return s.Check == "clock" && s.Fault != faultUnchecked })
	if i >= 0 && (signs[i].ahead-cluster.ClockJump()).Abs() > tolerable {
		cluster.CorrectClock(signs[i].ahead)
	}
	return i >= 0
}

// WatchClock reports a server's clock that has jumped, differs from the tailnet's coordination server, or is
// behind the table time that it leads. The workshop follows the coordination server.
func WatchClock(cfg *config.Config, tables *state.Machine, leads func() bool, propose cluster.Proposer) life.Check {
	return WatchClocks(cfg, tables, leads, propose, reports.New())
}

// WatchClocks is WatchClock that also reports another machine's different time, until the coordination server
// has answered. It never follows that time, because a GPU machine may lie and two clocks can't say which is right.
func WatchClocks(cfg *config.Config, tables *state.Machine, leads func() bool, propose cluster.Proposer, others *reports.All) life.Check {
	tablesAhead := func() error {
		_, at := tables.Applied()
		if ahead := time.UnixMilli(at).Sub(cluster.Now()); leads() && ahead > cluster.ClockTolerance {
			return cluster.Errorf(cluster.Unavailable, "the workshop's latest changes are dated %s ahead of the clock", ahead.Round(time.Minute))
		}
		return nil
	}
	var confirmed atomic.Bool
	problem := func() error {
		if jump := cluster.ClockJump().Round(time.Minute); jump != 0 {
			return cluster.Errorf(cluster.Unavailable, "the clock has jumped or is wrong by %s, which the workshop is ignoring until that time is confirmed", jump)
		}
		for _, h := range others.List() {
			if !confirmed.Load() && time.Since(h.At) <= reports.Fresh && h.Skew.Abs() > cluster.ClockTolerance {
				return cluster.Errorf(cluster.Unavailable, "the clock differs from %s's by %s, and no coordination server has confirmed either", h.Member.Name, h.Skew.Abs().Round(time.Minute))
			}
		}
		return tablesAhead()
	}
	started, fine, next := time.Now(), time.Now(), time.Time{}
	return life.Check{
		Name: condition.ClockJumped.HealthCheck, Every: time.Second, Fresh: time.Minute, When: func() bool { return problem() != nil },
		Do: func(ctx context.Context) (string, error) {
			steady := cluster.ClockJump() == 0
			others.ClockTrusted.Store(confirmed.Load() || steady && time.Since(started) > trustClockAfter)
			if steady && tablesAhead() == nil {
				if fine = time.Now(); confirmed.Load() {
					return "", nil
				}
			}
			if time.Now().Before(next) {
				return "", problem()
			}
			signs := (&patient{Config: cfg}).control(ctx)
			next = time.Now().Add(firstAnswerWithin)
			if followControl(signs) {
				confirmed.Store(true)
				next = time.Now().Add(confirmClockEvery)
			} else if signs == nil && time.Since(fine) > trustClockAfter {
				cluster.AcceptClock()
			} else {
				return "", problem()
			}
			if tablesAhead() != nil {
				_, _ = propose.Propose(ctx, &state.RewindTime{To: cluster.Now().UnixMilli()}) // If it fails, the problem remains.
			}
			return "", problem()
		},
	}
}
