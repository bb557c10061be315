package admin

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

const (
	reviewArchivesEvery = 5 * time.Second
	reviewBackupsEvery  = 5 * time.Minute
	listBackupsTimeout  = 30 * time.Second
)

// archiveReview tracks the abandoned histories that this server can read.
type archiveReview struct {
	hasWork atomic.Bool

	busy     chan struct{}   // holds a token while the rest, or an archive, is in use
	lineage  cluster.Lineage // that the rest applies to
	withWork map[string]bool
	backups  []backup.Head
	listed   time.Time // when backups was last complete
}

// lockArchives returns the function that unlocks them.
func (a *API) lockArchives() (unlock func()) {
	a.archives.busy <- struct{}{}
	return func() { <-a.archives.busy }
}

func (a *API) currentBackups() *backups.Backups {
	if a.Backups == nil {
		return nil
	}
	return a.Backups()
}

// HasWorkToSalvage reports whether an archive on this server, or a backup, may hold work that the workshop lacks.
func (a *API) HasWorkToSalvage() bool { return a.archives.hasWork.Load() }

// ReviewArchives compares each new archive with the workshop until ctx ends. One that holds no
// missing work is settled, so that it doesn't stop deleted files from being removed.
func (a *API) ReviewArchives(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(reviewArchivesEvery):
		}
		unlock := a.lockArchives()
		if err := a.reviewArchives(ctx); err != nil {
			a.cfg.Logger.Debug("could not review the archived logs; will retry", "err", err)
		}
		unlock()
	}
}

func (a *API) reviewArchives(ctx context.Context) error {
	c, err := a.core()
	if err != nil || c.Raft.Leader() == "" {
		return err
	}
	sources, err := a.sources(ctx, false)
	if err != nil {
		return err
	}
	failed, found := c.Machine.RecordForks(ctx, c.Propose, c.Raft.Forks()), false
	for _, s := range sources {
		switch {
		case s.source.Settled:
		case s.source.Backup: // The leader reports them too, so that the warning outlasts a change of writer.
			b := a.currentBackups()
			found = found || c.Raft.Leads() || b != nil && !b.Standby() && !a.node.StandingBy(a.node.Self.ID)
		case c.Raft.Unreviewed(): // Reading an upgrade's archive would clear its own warning.
		default:
			if !a.archives.withWork[s.source.Name] {
				failed = errors.Join(failed, a.reviewArchive(ctx, s))
			}
			found = found || a.archives.withWork[s.source.Name]
		}
	}
	a.archives.hasWork.Store(found)
	return failed
}

func (a *API) reviewArchive(ctx context.Context, s *Salvage) error {
	if err := s.core.CaughtUp(ctx); err != nil {
		return err
	}
	err := s.readArchive(ctx)
	if err == nil {
		s.run(ctx, nil)
		if !s.report.NeedsAttention() {
			return s.settle(ctx)
		}
	}
	a.archives.withWork[s.source.Name] = true
	return err
}

// sources returns this server's archives and then the abandoned backups, unread. The archives are locked.
func (a *API) sources(ctx context.Context, refresh bool) (all []*Salvage, _ error) {
	c, err := a.core()
	if err != nil {
		return nil, err
	}
	review, current := &a.archives, c.Raft.Lineage()
	if review.lineage != current {
		review.lineage, review.withWork, review.backups, review.listed = current, map[string]bool{}, nil, time.Time{}
	}
	if refresh || time.Since(review.listed) >= reviewBackupsEvery {
		a.listAbandonedBackups(ctx)
	}
	asides, err := c.Raft.Asides()
	h := c.Machine.Histories()
	for _, aside := range asides {
		if h.Parted(aside.Lineage.Generation, current.Generation).Index > 0 { // It may have been settled in a history that was then abandoned too.
			aside.Settled = aside.Settled && slices.ContainsFunc(h.Settled, func(s state.SettledHistory) bool { return s.Source == aside.Name })
		}
		all = append(all, &Salvage{source: Left{Aside: aside}})
	}
	for _, head := range review.backups {
		aside := consensus.Aside{Name: head.Name, Lineage: head.Lineage, Left: head.Made, Settled: backups.IsSettled(h, head)}
		terms := append(cluster.Terms{{Index: head.Index, Term: head.Term}}, head.Terms...)
		all = append(all, &Salvage{source: Left{Aside: aside, Backup: true, Machine: head.Node}, terms: terms})
	}
	for _, s := range all {
		s.core, s.source.Server, s.Blobs = c, a.node.Self.Name, a.node.Store()
	}
	return all, err
}

// listAbandonedBackups keeps the last list while the backups are unreachable, so that the warning stays.
func (a *API) listAbandonedBackups(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, listBackupsTimeout)
	defer cancel()
	b, c := a.currentBackups(), a.node.Core
	if b == nil || c.Raft.Lineage().Generation.Number <= 1 || c.CaughtUp(ctx) != nil {
		return
	}
	found, err := b.Abandoned(ctx)
	a.archives.listed = time.Now()
	if err != nil {
		a.cfg.Logger.Debug("could not check the backups for missing work; will retry", "err", err)
		a.archives.listed = a.archives.listed.Add(listBackupsTimeout - reviewBackupsEvery)
	}
	if err == nil || len(found) > len(a.archives.backups) {
		a.archives.backups = found
	}
}
