package autocert

import (
	"slices"
	"time"
)

// maxPerHour stays below Let's Encrypt's limit of five failed validations an hour for an account and name.
const maxPerHour = 4

// schedule decides when the next order may be placed.
type schedule struct {
	Subject   string      `json:"subject"`  // the authority and domain that it applies to
	Attempts  []time.Time `json:"attempts"` // the latest maxPerHour, oldest first
	Failures  int         `json:"failures"` // attempts since the last success
	Failure   failure     `json:"failure,omitzero"`
	HoldUntil time.Time   `json:"hold_until,omitzero"`
}

// forSubject returns s, or an empty schedule if the subject has changed or the clock was set far back.
func (s schedule) forSubject(subject string, now time.Time) schedule {
	if s.Subject != subject || slices.ContainsFunc(s.Attempts, now.Add(time.Hour).Before) {
		return schedule{Subject: subject}
	}
	return s
}

func (s schedule) withAttempt(now time.Time) schedule {
	s.Attempts = append(slices.Clone(s.Attempts[max(0, len(s.Attempts)-maxPerHour+1):]), now)
	s.Failures++
	return s
}

// next returns the earliest time for another attempt. A requested one skips the back-off, but not the limits.
func (s schedule) next(requested bool) time.Time {
	bounds := []time.Time{s.HoldUntil}
	if len(s.Attempts) >= maxPerHour {
		bounds = append(bounds, s.Attempts[0].Add(time.Hour))
	}
	if n := len(s.Attempts); n > 0 && s.Failures > 0 && !requested {
		bounds = append(bounds, s.Attempts[n-1].Add(backoff(s.Failures)))
	}
	return slices.MaxFunc(bounds, time.Time.Compare)
}

// backoff ends at a day, because Let's Encrypt pauses a name that keeps failing more often.
func backoff(failures int) time.Duration {
	switch {
	case failures == 1:
		return 5 * time.Minute
	case failures == 2:
		return 15 * time.Minute
	case failures < 50:
		return time.Hour
	}
	return 24 * time.Hour
}
