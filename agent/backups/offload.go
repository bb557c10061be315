package backups

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/state"
)

// HasBucket reports whether one of the targets is a bucket. Files are never offloaded to a folder.
func (b *Backups) HasBucket() bool {
	return slices.ContainsFunc(b.places, func(p *backupPlace) bool { return p.vault.Target().Bucket() })
}

// bucket returns the target that files are offloaded to, and its identity: the bucket that already
// holds offloaded files, or else the first one.
func (b *Backups) bucket(ctx context.Context) (*backupPlace, string, error) {
	stores := map[string]bool{}
	for _, f := range b.core.Machine.OffloadedFiles() {
		stores[f.Store] = true
	}
	var chosen *backupPlace
	var chosenID string
	var failure error
	for _, p := range b.places {
		if !p.vault.Target().Bucket() {
			continue
		}
		id, err := p.vault.ID(ctx)
		if chosen == nil || stores[id] {
			chosen, chosenID = p, id
		}
		failure = cmp.Or(failure, err)
		if stores[id] || len(stores) == 0 && err == nil {
			break
		}
	}
	switch {
	case chosen == nil:
		return nil, "", cluster.Errorf(cluster.NotFound, "this server has no backup bucket")
	case failure != nil && !stores[chosenID]:
		return nil, "", failure
	}
	if delete(stores, chosenID); len(stores) > 0 {
		if a, err := b.audit(ctx, inventoryAge); err != nil || len(a.stranded) > 0 {
			return nil, "", cmp.Or(err, a.problem())
		}
	}
	id, err := chosen.vault.EnsureID(ctx, string(b.core.Log.Lineage().Cluster))
	return chosen, id, err
}

// StoreID returns the identity of the bucket that Offload uses. It asks the bucket each time. It fails
// if there is none, if it hasn't been initialised for this workshop, or if it has replaced a bucket
// that holds the only copy of a file.
func (b *Backups) StoreID(ctx context.Context) (string, error) {
	_, id, err := b.bucket(ctx)
	return id, err
}

// Offload makes sure that a file is in the bucket, uploading it if needed, then reads all of it back
// and verifies it. It returns the bucket's StoreID. After that, the local copy may be dropped.
func (b *Backups) Offload(ctx context.Context, ref cluster.Ref) (store string, err error) {
	p, store, err := b.bucket(ctx)
	if err != nil {
		return "", err
	}
	f, err := b.core.Open(ctx, ref)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // It is only read.
	if err := p.vault.Offload(ctx, ref, f); err != nil {
		return "", err
	}
	return store, nil
}

// OpenOffloaded streams a file from the first target that has it. See backup.Vault.Stream for its
// guarantees and errors.
func (b *Backups) OpenOffloaded(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	var intact, damaged []*backupPlace
	for _, p := range b.places {
		switch {
		case p.vault.Damaged(ref):
			damaged = append(damaged, p)
		case p.vault.Target().Bucket() && (len(intact) == 0 || !intact[0].vault.Target().Bucket()):
			intact = slices.Insert(intact, 0, p) // The first bucket is the likeliest to have a segment list.
		default:
			intact = append(intact, p)
		}
	}
	failure := error(cluster.Errorf(cluster.Unavailable, "this file is stored in the backup bucket, which isn't connected; tell your instructor"))
	for i, p := range append(intact, damaged...) {
		f, err := p.vault.Stream(ctx, ref)
		if err == nil {
			return f, nil
		}
		if i == 0 && b.HasBucket() || cluster.CodeOf(err) == cluster.Unavailable {
			failure = err
		}
	}
	return nil, failure
}

// relink reports whether a file of an archived course can stay in the bucket. If it was offloaded
// before, it is read back and recorded again.
func (b *Backups) relink(ctx context.Context, ref cluster.Ref) bool {
	if b.core.Propose == nil {
		return false
	}
	for _, p := range b.places {
		if !p.vault.Target().Bucket() {
			continue
		}
		size, err := p.vault.VerifyOffloaded(ctx, ref)
		if err != nil {
			continue
		}
		id, err := p.vault.ID(ctx)
		if err == nil && id != "" && cluster.Commit(ctx, b.core.Propose, &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: size, Store: id}}}) == nil {
			return true
		}
	}
	return false
}

// repairRetry is how often a backup looks for a new copy of an offloaded file that it could not
// repair. The only copy is usually the corrupt one, and each attempt downloads it.
const repairRetry = time.Hour

// repairSource is the workshop as a backup to one target reads it.
type repairSource struct {
	*Backups
	place *backupPlace
}

// Open implements backup.Source.
func (s repairSource) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	if _, offloaded := s.core.Machine.Offloaded(ref); offloaded && s.place.vault.Damaged(ref) && !s.stores(ctx, ref) && !s.place.repairs.due(ref) {
		return nil, cluster.Errorf(cluster.NotFound, "no intact copy of file %s has been found", ref.Short())
	}
	return s.Backups.Open(ctx, ref)
}

// repairAttempts remembers when each file's repair was last attempted.
type repairAttempts struct {
	mu sync.Mutex
	at map[cluster.Ref]time.Time
}

// due reports whether it is time for another attempt, and counts it.
func (r *repairAttempts) due(ref cluster.Ref) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at[ref]) < repairRetry {
		return false
	}
	if r.at == nil {
		r.at = map[cluster.Ref]time.Time{}
	}
	r.at[ref] = time.Now()
	return true
}

func (r *repairAttempts) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.at = nil
}
