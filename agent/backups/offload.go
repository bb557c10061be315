package backups

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
)

// bucket returns the target that files are offloaded to: the first bucket of --backup-to.
func (b *Backups) bucket() (*backupPlace, error) {
	for _, p := range b.places {
		if p.vault.Target().Bucket() {
			return p, nil
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "this server has no backup bucket")
}

// HasBucket reports whether one of the targets is a bucket. Files are never offloaded to a folder.
func (b *Backups) HasBucket() bool {
	_, err := b.bucket()
	return err == nil
}

// StoreID returns the identity of the bucket that Offload uses. It asks the bucket each time, and
// fails if there is none, or if it hasn't been initialised for this workshop.
func (b *Backups) StoreID(ctx context.Context) (string, error) {
	p, err := b.bucket()
	if err != nil {
		return "", err
	}
	return p.vault.EnsureID(ctx, string(b.core.Log.Lineage().Cluster))
}

// Offload makes sure that a file is in the bucket, uploading it if needed, then reads all of it back
// and verifies it. It returns the bucket's StoreID. After that, the local copy may be dropped.
func (b *Backups) Offload(ctx context.Context, ref cluster.Ref) (store string, err error) {
	p, err := b.bucket()
	if err != nil {
		return "", err
	}
	if store, err = b.StoreID(ctx); err != nil {
		return "", err
	}
	f, err := b.core.Open(ctx, ref)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := p.vault.Offload(ctx, ref, f); err != nil {
		return "", err
	}
	return store, nil
}

// OpenOffloaded streams a file from the first target that has it, starting with the bucket. See
// backup.Vault.Stream for its guarantees and errors.
func (b *Backups) OpenOffloaded(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	var failure error
	for _, buckets := range []bool{true, false} {
		for _, p := range b.places {
			if p.vault.Target().Bucket() != buckets {
				continue
			}
			f, err := p.vault.Stream(ctx, ref)
			if err == nil {
				return f, nil
			}
			if failure == nil || cluster.CodeOf(err) == cluster.Unavailable {
				failure = err
			}
		}
	}
	return nil, failure
}
