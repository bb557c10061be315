package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// pinAbandoned returns a target's last backups of abandoned histories. It pins those of any other history
// that isn't settled.
func (b *Backups) pinAbandoned(ctx context.Context, p *backupPlace) ([]backup.Head, error) {
	heads, err := p.vault.List(ctx)
	h, current := b.histories(), b.core.Log.Lineage()
	_, others := splitHistories(heads, h, current)
	for _, head := range others {
		err = errors.Join(err, p.vault.PinAbandoned(ctx, head.Name, !IsSettled(h, head)))
	}
	return slices.DeleteFunc(others, func(head backup.Head) bool {
		return head.Lineage.Generation.Compare(current.Generation) >= 0 // That history isn't abandoned.
	}), err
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
func otherHistoryWarning(ctx context.Context, v *backup.Vault, snapshotFile []byte, image consensus.Image, chosen bool) (warning string) {
	tables, err := loadTables(snapshotFile)
	if err != nil {
		return "" // The restore reports it.
	}
	heads, _ := v.List(ctx) // Finding the backup has just read them.
	h, restored := tables.Histories(), image.Lineage
	if !chosen { // Whoever chooses an older backup expects later ones in its generation.
		restored.Generation = cluster.Generation{Number: math.MaxUint64}
		h = h.With([]cluster.Fork{{Generation: restored.Generation, Parent: image.Lineage.Generation, Index: image.Index, Term: image.Term}})
	}
	_, others := splitHistories(heads, h, restored)
	for _, head := range others {
		if !IsSettled(h, head) {
			warning += fmt.Sprintf(" Backup %s, which %s made on %s, is from another copy of the workshop, and may have other work. Afterwards, choose Recover missing work on the dashboard.",
				head.Name, head.Node, tables.TimeZone().Stamp(head.Made, "2 January, 15:04"))
		}
	}
	if warning != "" && !chosen {
		warning = " The restore uses the backup that reached the target last." + warning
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
