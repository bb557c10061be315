package backups

import (
	"context"
	"errors"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/backup"
)

// Archive is a verified, pinned backup in each of this machine's targets.
type Archive struct {
	Place, Backup string // in the first target

	pinned map[*backupPlace]string
}

// Archive makes a new backup in every target, pins it, reads all of it back and stores the records
// beside it. It fails, and leaves nothing pinned, unless every target has every needed file intact,
// apart from those that are lost or that SkipMissing has excused.
func (b *Backups) Archive(ctx context.Context, needed []cluster.Ref, records []backup.Record, key backup.Key) (Archive, error) {
	a := Archive{pinned: map[*backupPlace]string{}}
	for _, p := range b.places {
		if err := b.archiveIn(ctx, p, a, needed, records, key); err != nil {
			b.Abandon(ctx, a)
			return Archive{}, err
		}
		if a.Backup == "" {
			a.Place, a.Backup = p.vault.Place(), a.pinned[p]
		}
	}
	return a, nil
}

func (b *Backups) archiveIn(ctx context.Context, p *backupPlace, a Archive, needed []cluster.Ref, records []backup.Record, key backup.Key) error {
	m, err := b.make(ctx, p)
	if m == nil { // an incomplete backup comes with an error too
		return err
	}
	if err := b.missing.check(m); err != nil {
		return err
	}
	included := map[cluster.Ref]bool{}
	for _, ref := range m.Missing {
		included[ref] = true
	}
	for _, file := range m.Lost {
		included[file.Ref] = true
		b.log.Warn("archiving the course without a lost file", "backup", m.Name, "path", file.Path)
	}
	for _, file := range m.Blobs {
		included[file.Ref] = true
	}
	if slices.ContainsFunc(needed, func(ref cluster.Ref) bool { return !included[ref] }) {
		return cluster.Errorf(cluster.Stale, "the participants' work changed during the backup")
	}
	a.pinned[p] = m.Name // first, because reading it back can take longer than backups are normally kept
	if err := p.vault.Pin(ctx, m.Name); err != nil {
		return err
	}
	damaged, err := p.vault.Verify(ctx, m)
	if err != nil {
		return err
	}
	if len(damaged) > 0 {
		return cluster.Errorf(cluster.Internal, "backup %s in %s failed verification: %s missing or corrupt", m.Name, p.vault.Place(), english.Plural(len(damaged), "file is", "files are"))
	}
	for _, r := range records {
		if err := p.vault.PutRecord(ctx, r, key); err != nil {
			return err
		}
	}
	return nil
}

// Abandon unpins the backups of an archive that is known not to have been committed.
func (b *Backups) Abandon(ctx context.Context, a Archive) {
	committed := b.core.Machine.Course().Archives
	for p, name := range a.pinned {
		// Two machines that share a target can make a backup with the same name.
		if hasArchive(committed, name) {
			continue
		}
		if err := p.vault.Unpin(ctx, name); err != nil {
			b.log.Warn("could not unpin an unused backup", "place", p.vault.Place(), "name", name, "err", err)
		}
	}
}

// Record reads a participant's record from the first target that has it intact.
func (b *Backups) Record(ctx context.Context, ref cluster.Ref, key backup.Key) (data []byte, err error) {
	for _, p := range b.places {
		if data, err = p.vault.OpenRecord(ctx, ref, key); err == nil {
			break
		}
	}
	return data, err
}

// CopyFile stores a file from the first target that has it intact, unless it is offloaded and can stay
// in the bucket. It returns NotFound only if every target's copy is missing or corrupt.
func (b *Backups) CopyFile(ctx context.Context, ref cluster.Ref, to blob.Store) error {
	if b.relink(ctx, ref) {
		return nil
	}
	result := error(cluster.Errorf(cluster.NotFound, "file %s is missing or corrupt in the backups", ref.Short()))
	for _, p := range b.places {
		r, size, err := p.vault.OpenBlob(ctx, ref)
		if err == nil {
			var stored cluster.Ref
			stored, _, err = to.Put(ctx, r, size)
			if err = errors.Join(err, r.Close()); err == nil && stored == ref {
				return nil
			}
		}
		if err != nil && cluster.CodeOf(err) != cluster.NotFound && !p.vault.Damaged(ref) {
			result = err
		}
	}
	return result
}
