package admin

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster/files"
)

const reviewArchivesEvery = 5 * time.Second

// archiveReview tracks the logs that this server archived when it rejoined after a recovery.
type archiveReview struct {
	reading sync.Mutex // an archive can only be open once
	hasWork atomic.Bool
}

// HasWorkToSalvage reports whether an archive on this server holds work that the workshop lacks.
func (a *API) HasWorkToSalvage() bool { return a.archives.hasWork.Load() }

// ReviewArchives compares each new archive with the workshop until ctx ends. One that holds no
// missing work is settled, so that it doesn't stop deleted files from being removed.
func (a *API) ReviewArchives(ctx context.Context) error {
	withWork := map[string]bool{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(reviewArchivesEvery):
		}
		if err := a.reviewArchives(ctx, withWork); err != nil {
			a.cfg.Logger.Debug("could not review the archived logs; will retry", "err", err)
		}
	}
}

func (a *API) reviewArchives(ctx context.Context, withWork map[string]bool) error {
	a.archives.reading.Lock()
	defer a.archives.reading.Unlock()
	c, asides, err := a.asides()
	if err != nil || c.Raft.Unreviewed() { // Reading an upgrade's archive would clear its own warning.
		return err
	}
	found := false
	for _, aside := range asides {
		if !aside.Settled && !withWork[aside.Name] {
			if err := c.CaughtUp(ctx); err != nil {
				return err
			}
			s, err := NewSalvage(ctx, c, aside)
			if withWork[aside.Name] = err != nil || s.hasWork(); !withWork[aside.Name] {
				err = c.Raft.Settle(aside.Name)
			}
			if err != nil {
				return err
			}
		}
		found = found || !aside.Settled && withWork[aside.Name]
	}
	a.archives.hasWork.Store(found)
	return nil
}

// hasWork ignores temporary files, which expire anyway.
func (s *Salvage) hasWork() bool {
	for u, all := range s.files {
		if len(s.said[u]) > 0 || slices.ContainsFunc(all, func(f files.File) bool { return f.Place.Area != files.Temp }) {
			return true
		}
	}
	left := s.List()
	return len(left.Jobs)+len(left.Docs)+len(left.MissingAccounts) > 0
}
