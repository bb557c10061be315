package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// The folders of archived courses. Thin removes nothing from them.
const (
	pins    = "archives/backups/" // NAME.json protects the backup of that name
	records = "archives/people/"
)

// Pin protects a backup from Thin.
func (v *Vault) Pin(ctx context.Context, name string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.putSmall(ctx, pins+name+".json", map[string]any{"schema_version": 1, "backup": name})
}

// Unpin undoes Pin.
func (v *Vault) Unpin(ctx context.Context, name string) error {
	return v.shelf.Remove(ctx, pins+name+".json")
}

// pinned returns the names of the backups that Thin must keep.
func (v *Vault) pinned(ctx context.Context) (map[string]bool, error) {
	objects, err := listSizes(ctx, v.shelf, pins)
	names := map[string]bool{}
	for object := range objects {
		names[strings.TrimSuffix(strings.TrimPrefix(object, pins), ".json")] = true
	}
	return names, err
}

// Record is a small encrypted file that belongs to no single backup.
type Record struct {
	Ref    cluster.Ref // the SHA-256 of the encrypted bytes
	sealed []byte
}

// NewRecord encrypts data, so that the same Record can be stored in several targets.
func NewRecord(data []byte, k Key) (Record, error) {
	sealed, err := encrypt(data, k.Lock())
	if err != nil {
		return Record{}, err
	}
	sum := sha256.Sum256(sealed)
	return Record{cluster.Ref(hex.EncodeToString(sum[:])), sealed}, nil
}

func recordName(ref cluster.Ref) string { return records + string(ref) + sealedEnd }

// PutRecord stores a record, then reads it back and decrypts it.
func (v *Vault) PutRecord(ctx context.Context, r Record, k Key) error {
	if err := v.shelf.Put(ctx, recordName(r.Ref), bytes.NewReader(r.sealed), int64(len(r.sealed)), string(r.Ref)); err != nil {
		return err
	}
	_, err := v.OpenRecord(ctx, r.Ref, k)
	return err
}

// OpenRecord checks and decrypts a record.
func (v *Vault) OpenRecord(ctx context.Context, ref cluster.Ref, k Key) ([]byte, error) {
	if !ref.Valid() {
		return nil, cluster.Errorf(cluster.NotFound, "no such record")
	}
	return v.open(ctx, "the participant's record in "+v.Place(), &Object{File: recordName(ref), SHA256: string(ref)}, k)
}

// Damaged reports whether a file was missing or corrupt when it was last read.
func (v *Vault) Damaged(ref cluster.Ref) bool {
	v.read.Lock()
	defer v.read.Unlock()
	return v.read.damaged[blobName(ref)]
}
