package backups

import (
	"context"
	"io"
	"math"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// unprovenTerm stands for the term of a backup that no log can be proven to hold.
const unprovenTerm = math.MaxUint64

func (b *Backups) histories() state.Histories {
	return b.core.Machine.Histories().WithOwn(b.core.Log.Forks())
}

// splitHistories returns the backups that current continues, and the last one of each history that has
// entries which it lacks. All three lists have the newest first.
func splitHistories(heads []backup.Head, h state.Histories, current cluster.Lineage) (own, others []backup.Head) {
	type writer struct {
		lineage cluster.Lineage
		node    string
	}
	upgraded := map[writer]uint64{} // the index of its last backup in own that records a term
	wentBack := map[writer]bool{}   // to an earlier release, with earlier data
	for _, head := range slices.Backward(heads) {
		by, g := writer{head.Lineage, head.Node}, &head.Lineage.Generation
		if g.Number == 0 { // An earlier release's backup belongs to the history that the next fork left.
			made := head.Made.UnixMilli()
			if i := slices.IndexFunc(h.Forks, func(f cluster.Fork) bool { return f.At < made && made <= f.Made }); i >= 0 {
				*g = h.Forks[i].Parent
			}
		}
		*g = h.GenerationOf(*g, head.Index, head.Term)
		if wentBack[by] = head.Term == 0 && (wentBack[by] || head.Index <= upgraded[by]); wentBack[by] {
			head.Term = unprovenTerm
		}
		inherited := head.Term != unprovenTerm && h.InheritsEntry(current.Generation, *g, entryOf(head))
		if inherited || head.Lineage.Cluster != current.Cluster || g.Number == 0 {
			if own = append(own, head); head.Term > 0 {
				upgraded[by] = head.Index
			}
			continue
		}
		others = append(slices.DeleteFunc(others, func(earlier backup.Head) bool {
			sameRelease := (earlier.Term == unprovenTerm) == wentBack[by]
			return earlier.Lineage == head.Lineage && sameRelease && earlier.Index <= head.Index && earlier.Term <= head.Term
		}), head)
	}
	slices.Reverse(own)
	slices.Reverse(others)
	return own, others
}

func entryOf(head backup.Head) cluster.Entry {
	return cluster.Entry{Index: head.Index, Term: head.Term}
}

// IsSettled reports whether the work in one of Abandoned's backups has been recovered or dismissed.
func IsSettled(h state.Histories, head backup.Head) bool {
	return h.IsEntrySettled(head.Lineage.Generation, entryOf(head))
}

// listOwn is List without the backups of other histories.
func (b *Backups) listOwn(ctx context.Context, p *backupPlace) ([]backup.Head, error) {
	heads, err := p.vault.List(ctx)
	own, _ := splitHistories(heads, b.histories(), b.core.Log.Lineage())
	return own, err
}

// ownName returns name, or instead of "" the name of this history's newest backup, if it has one.
func (b *Backups) ownName(ctx context.Context, p *backupPlace, name string) string {
	if name != "" {
		return name
	}
	if own, _ := b.listOwn(ctx, p); len(own) > 0 { // Opening the backup reports any error.
		return own[0].Name
	}
	return ""
}

// isOutrankedByCopy reports whether a restore would select the backup of an old disk that ran beside this server.
// It does so once for each copy, because one that keeps backing up may be the one in use.
func (b *Backups) isOutrankedByCopy(ctx context.Context, p *backupPlace) bool {
	if b.core.HasStaleCopy == nil || !b.core.HasStaleCopy() {
		return false
	}
	heads, _ := p.vault.List(ctx) // The next turn asks again.
	_, others := splitHistories(heads, b.histories(), b.core.Log.Lineage())
	if len(others) == 0 || others[0].Name != heads[0].Name || p.outrankedBy == heads[0].Lineage {
		return false
	}
	p.outrankedBy = heads[0].Lineage
	return true
}

// checkHistory compares a target's backups with the log. It fails if none could be read or compared.
func (b *Backups) checkHistory(ctx context.Context, p *backupPlace) error {
	heads, err := p.vault.List(ctx)
	b.core.Log.CheckHistory(cluster.Generation{}, positionsOf(heads)...)
	// A backup without a term can only be judged once the log has been compared with the others.
	_, others := splitHistories(heads, b.histories(), b.core.Log.Lineage())
	b.core.Log.CheckHistory(cluster.Generation{}, positionsOf(others)...)
	if len(heads) == 0 {
		return err
	}
	if b.core.CheckBackups != nil && b.core.Log.SoleVoter() == "" {
		if err := b.core.CheckBackups(ctx, positionsOf(heads)); err != nil {
			return cluster.Errorf(cluster.Unavailable, "could not compare the backups with the workshop data: %v", err)
		}
	}
	return nil
}

func positionsOf(heads []backup.Head) (all []consensus.Position) {
	for _, head := range heads {
		all = append(all, consensus.Position{Lineage: head.Lineage, Index: head.Index, Term: head.Term, At: head.Made.UnixMilli()})
	}
	return all
}

// Write checks the history first, because a backup from a rolled-back disk would pass for its continuation.
// It also makes sure that no backup reaches the target before its generation's marker.
func (s repairSource) Write(ctx context.Context, w io.Writer) (backup.Image, error) {
	if err := s.checkHistory(ctx, s.place); backup.Unreachable(err) {
		return backup.Image{}, err
	}
	im, err := s.Backups.Write(ctx, w)
	if err == nil && s.core.Announce != nil {
		err = s.core.Announce(ctx, s.place.vault)
	}
	return im, err
}

// checkHistoryUntilRead also runs while backups are on hold or not due.
func (b *Backups) checkHistoryUntilRead(ctx context.Context, p *backupPlace) {
	for b.checkHistory(ctx, p) != nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(unreachableRetry):
		}
	}
}
