// Package history decides, from earlier rentals, which offer to try next and when. It reads only the
// replicated rows, so a new leader reaches the same decision. Times are in milliseconds.
package history

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	minute = 60_000
	hour   = 60 * minute

	// ProvenAfter is how long a rental must work to count as a success.
	ProvenAfter = 10 * minute
	// Memory is how long a paid failure counts.
	Memory = 12 * hour
)

const (
	// AccountLimit is the reason for an order that a quota didn't allow.
	AccountLimit operations.Reason = "account-limit"
	// NoFunds is the reason for a rental that Verda refused or ended for lack of funds. It counts against no offer.
	NoFunds operations.Reason = "no-funds"
)

// History holds the rentals of the kind that is rented now, because the failures of machines say
// nothing about containers. The zero value has none.
type History struct {
	now, saved, retried int64
	rows                []operations.Rented // oldest first
}

// New returns the history at a time. silent names the active rentals that are due for a replacement.
// They count as failed, so that replacing them early can't outrun the brake.
func New(r operations.Renting, now int64, silent ...string) History {
	h := History{now: now, saved: r.Settings.Saved, retried: r.Settings.Retried}
	for _, row := range r.Machines {
		if row.Adopted || row.Container != r.Settings.Containers {
			continue
		}
		if row.Stage.Active() && slices.Contains(silent, row.Name) {
			row.Reason, row.Released = operations.ReleasedSilent, now
		}
		h.rows = append(h.rows, row)
	}
	return h
}

// Save returns new settings with the time of saving, which resets the brake. It also resets the ranking,
// unless the admin is changing her limits, which she does to get away from what failed.
func Save(was, s operations.RentingSettings, now int64) operations.RentingSettings {
	s.Saved, s.Retried, s.IgnoreBalanceAt, s.IgnoreNightUntil = now, was.Retried, was.IgnoreBalanceAt, was.IgnoreNightUntil
	sameLimits := slices.Equal(was.Types, s.Types) && was.MaxPrice == s.MaxPrice && was.MaxMachines == s.MaxMachines && was.Spot == s.Spot
	if sameLimits || was.Volume != s.Volume || was.Image != s.Image || was.ContainerImage != s.ContainerImage {
		s.Retried = now
	}
	return s
}

// For leaves out the failures that an offer can't repeat: those of spot, and those of the shared volume.
func (h History) For(o Offer) History {
	h.rows = slices.DeleteFunc(slices.Clone(h.rows), func(row operations.Rented) bool {
		return spotReclaimed(row) && !o.Spot || row.Reason == health.MountFailed && o.WithoutVolume
	})
	return h
}

func spotReclaimed(row operations.Rented) bool {
	return row.Spot && row.Reason == operations.ReleasedReclaimed
}

func endedBadly(row operations.Rented) bool {
	return health.Failed(row) || row.Reason == operations.ReleasedReclaimed
}

// provenAt returns when a rental had worked for ProvenAfter, or for as long as it was needed, or else 0.
func (h History) provenAt(row operations.Rented) int64 {
	switch {
	case row.Ready == 0:
	case row.Proven, cmp.Or(row.Released, h.now)-row.Ready >= 3*ProvenAfter: // Older data formats lack Proven.
		return row.Ready + ProvenAfter
	case !endedBadly(row) && row.Reason != operations.ReleasedInterrupted:
		return row.Released
	}
	return 0
}

// paidFailure reports whether a rental was paid for without proving itself.
func (h History) paidFailure(row operations.Rented) bool {
	return endedBadly(row) && h.provenAt(row) == 0
}

// KeyExposed reports whether the last container couldn't hide its key, as the next wouldn't either.
func (h History) KeyExposed() bool {
	for _, row := range slices.Backward(h.rows) {
		if row.Joined != 0 {
			return row.Reason == health.KeyExposed && h.now-row.Released < Memory
		}
	}
	return false
}
