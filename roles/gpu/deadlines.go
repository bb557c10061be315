package gpu

import (
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// A transfer that stalls is ended sooner. These limits catch one that is retried or crawls forever.
const (
	stagingLimit    = 15 * time.Minute // plus the time that the inputs take at slowestLink
	slowestLink     = 128 << 10        // bytes per second
	storingLimit    = 3 * time.Hour
	secondCopyLimit = 24 * time.Hour // The second server may be asleep for the night.
)

// transferClock measures how long an attempt has spent staging inputs and storing results.
type transferClock struct {
	last                         time.Time
	staging, storing, secondCopy time.Duration
}

// advance returns an error once the attempt is overdue. It does not count time without a leader, so
// that a finished render survives a server outage, nor waiting for disk space, nor staging while an earlier job has the GPU.
func (c *transferClock) advance(a *attempt, leaderAnswered bool) error {
	elapsed := min(time.Since(c.last), callTimeout+a.w.cfg.RenewEvery)
	c.last = time.Now()
	switch {
	case !leaderAnswered || a.closing.Load() || !a.w.AwaitsSpace().Since.IsZero():
	case a.staging.Load() && len(a.earlier(func(*attempt) bool { return true })) == 0:
		var size int64
		for _, in := range a.Row.Inputs {
			size += in.Size
		}
		if c.staging += elapsed; c.staging > stagingLimit+time.Duration(size/slowestLink)*time.Second {
			return &outcome.GivenUp{Strike: true, Reason: jobs.Because(jobs.WhyInputsSlow)}
		}
	case closed(a.sentOff) && (a.busy.Load() || a.done.Load()):
		if awaits := a.w.cfg.AwaitsSecondCopy; awaits != nil && awaits() {
			c.secondCopy += elapsed
		} else {
			c.storing += elapsed
		}
		if c.storing > storingLimit || c.secondCopy > secondCopyLimit {
			return &outcome.GivenUp{Strike: true, Reason: jobs.Because(jobs.WhyResultsSlow)}
		}
	}
	return nil
}

// requeueFollowers returns the jobs that were staged behind this one, which ComfyUI refuses to stop.
func (a *attempt) requeueFollowers() {
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	for _, b := range a.w.attempts {
		if b != a && !closed(b.sentOff) {
			b.giveUp(requeueBystander())
		}
	}
}
