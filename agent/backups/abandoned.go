package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// checkHistory compares a target's backups with this server's log. It fails if none could be read.
func (b *Backups) checkHistory(ctx context.Context, p *backupPlace) error {
	heads, err := p.vault.List(ctx)
	var seen []consensus.Position
	for _, head := range heads {
		seen = append(seen, consensus.Position{Lineage: head.Lineage, Index: head.Index, Term: head.Term, At: head.Made.UnixMilli()})
	}
	b.core.Log.CheckHistory(cluster.Generation{}, seen...)
	if len(heads) > 0 {
		return nil
	}
	return err
}

// Write checks the history first, because a backup from a rolled-back disk would hide the newer ones.
func (s repairSource) Write(ctx context.Context, w io.Writer) (backup.Image, error) {
	if err := s.checkHistory(ctx, s.place); backup.Unreachable(err) {
		return backup.Image{}, err
	}
	return s.Backups.Write(ctx, w)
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

// newestOfOtherHistories returns the last backup of each history that has entries which current lacks.
// heads has the newest first.
func newestOfOtherHistories(heads []backup.Head, h state.Histories, current cluster.Lineage) (found []backup.Head) {
	seen := map[cluster.Generation]bool{}
	for _, head := range heads {
		g := &head.Lineage.Generation
		if g.Number == 0 { // An earlier release's backup belongs to the history that the next fork left.
			made := head.Made.UnixMilli()
			if i := slices.IndexFunc(h.Forks, func(f cluster.Fork) bool { return f.At < made && made <= f.Made }); i >= 0 {
				*g = h.Forks[i].Parent
			}
		}
		*g = h.GenerationOf(*g, head.Index, head.Term)
		if head.Lineage.Cluster == current.Cluster && g.Number > 0 && !seen[*g] && !h.Inherits(current.Generation, *g, head.Index) {
			seen[*g], found = true, append(found, head)
		}
	}
	return found
}

// pinAbandoned returns a target's last backups of other histories, and pins those that aren't settled.
func (b *Backups) pinAbandoned(ctx context.Context, p *backupPlace) ([]backup.Head, error) {
	h, current := b.core.Machine.Histories().With(b.core.Log.Forks()), b.core.Log.Lineage()
	if current.Generation.Number <= 1 {
		return nil, nil
	}
	heads, err := p.vault.List(ctx)
	found := slices.DeleteFunc(newestOfOtherHistories(heads, h, current), func(head backup.Head) bool {
		return head.Lineage.Generation.Compare(current.Generation) > 0 // That history isn't abandoned.
	})
	for _, head := range found {
		err = errors.Join(err, p.vault.PinAbandoned(ctx, head.Name, !h.IsSettled(head.Lineage.Generation, head.Index)))
	}
	return found, err
}

func (b *Backups) thin(ctx context.Context, p *backupPlace) error {
	if _, err := b.pinAbandoned(ctx, p); err != nil {
		return err
	}
	return p.vault.Thin(ctx, cluster.Now())
}

// Abandoned returns the last backups of abandoned histories, and pins those that aren't settled. After an error,
// some may be missing.
func (b *Backups) Abandoned(ctx context.Context) (all []backup.Head, failed error) {
	for _, p := range b.places {
		found, err := b.pinAbandoned(ctx, p)
		all, failed = append(all, found...), errors.Join(failed, err)
	}
	return all, failed
}

// OpenHistory returns a backup's tables and the files that it holds. Its key comes from kit, a recovery kit's
// contents, or else from in.
func (b *Backups) OpenHistory(ctx context.Context, in Asked, kit []byte) (*state.Machine, map[cluster.Ref]bool, error) {
	if len(kit) > 0 { // It needn't be the current kit.
		values, _ := envfile.Parse(kit, "kit", func(string) bool { return true }) // An unreadable file has no key.
		if in.Key = values["COMFYUME_RECOVERY_KEY"]; in.Key == "" {
			return nil, nil, cluster.Errorf(cluster.Invalid, "This file isn't a recovery kit. Choose the file whose name starts with comfyume-recovery-kit.")
		}
	}
	key, err := b.keyOf(in)
	if err != nil {
		return nil, nil, err
	}
	var m *backup.Manifest
	var table []byte
	for _, p := range b.places {
		if m, err = p.vault.Find(ctx, in.Name); err == nil {
			table, err = p.vault.OpenTable(ctx, m, key)
			break
		}
	}
	if err != nil {
		return nil, nil, err
	}
	stored := map[cluster.Ref]bool{}
	for _, one := range m.Blobs {
		stored[one.Ref] = true
	}
	tables, err := loadTables(table)
	return tables, stored, err
}

func loadTables(snapshotFile []byte) (*state.Machine, error) {
	file, tables := bytes.NewReader(snapshotFile), state.New(slog.New(slog.DiscardHandler))
	im, err := consensus.ReadImage(file)
	if err != nil {
		return nil, err
	}
	return tables, tables.Restore(io.LimitReader(file, im.Size))
}

// otherHistoryWarning names the backups with work that the one being restored lacks.
func otherHistoryWarning(ctx context.Context, v *backup.Vault, snapshotFile []byte, lineage cluster.Lineage) (warning string) {
	tables, err := loadTables(snapshotFile)
	if err != nil {
		return "" // The restore reports it.
	}
	heads, _ := v.List(ctx) // Finding the backup has just read them.
	for _, head := range newestOfOtherHistories(heads, tables.Histories(), lineage) {
		if !tables.Histories().IsSettled(head.Lineage.Generation, head.Index) {
			warning += fmt.Sprintf(" Backup %s from %s may have work that this one lacks, because of a takeover or restore. Afterwards, choose Recover missing work on the dashboard.", head.Name, head.Node)
		}
	}
	return warning
}

const recoverAfterTakeover = "It will be kept: after taking over, choose Recover missing work under Needs attention. You will need your recovery kit."

// TakeoverRisk says whether the backups are newer than this server's data, or "" if they aren't.
func (b *Backups) TakeoverRisk(ctx context.Context) (risk string) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout/2)
	defer cancel()
	_, at := b.core.Machine.Applied()
	own, changed := b.core.Log.Status(), time.UnixMilli(at)
	for _, p := range b.places {
		head, err := p.vault.Newest(ctx)
		switch {
		case err != nil || head == nil:
			risk = "No backup could be read, so there may be newer work in the backups. If so, Needs attention will offer to recover it."
		case head.Lineage.Cluster != own.Lineage.Cluster:
		case !head.Made.After(changed): // Only a wrong clock dates a later entry earlier.
			if cmp.Or(head.Lineage.Generation.Compare(own.Lineage.Generation), cmp.Compare(head.Index, own.Last)) > 0 {
				return "The latest backup is newer than this machine's data. " + recoverAfterTakeover
			}
		case head.Index > own.Last || head.Lineage.Generation.Number > 0 && head.Lineage != own.Lineage:
			return fmt.Sprintf("The latest backup, from %s, is %s than this machine's data. "+recoverAfterTakeover,
				b.core.Machine.TimeZone().Stamp(head.Made, "2 January, 15:04"), humanize.RelTime(changed, head.Made.Add(time.Second), "newer", ""))
		}
	}
	return risk
}
