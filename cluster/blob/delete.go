package blob

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

// Stat returns a blob's size and when it was last stored or renewed.
func (d *Dir) Stat(ref Ref) (Kept, bool) {
	if !ref.Valid() {
		return Kept{}, false
	}
	info, err := os.Stat(d.path(ref))
	if err != nil {
		return Kept{}, false
	}
	return Kept{ref, info.Size(), info.ModTime()}, true
}

// StoredOnce reports whether a blob arrived since the store was opened, and has not been stored or
// renewed again. Only one writer can then be about to refer to it.
func (d *Dir) StoredOnce(ref Ref) bool {
	d.names.Lock()
	defer d.names.Unlock()
	return d.storedOnce[ref]
}

// noteStored records a store for StoredOnce. The caller holds names.
func (d *Dir) noteStored(ref Ref, existed bool) {
	_, before := d.storedOnce[ref]
	d.storedOnce[ref] = !existed && !before
}

// Renew treats a blob as if it had just been stored again, for a sender that is told not to send
// it. It reports whether the blob is here and the store accepts blobs.
func (d *Dir) Renew(ref Ref) bool {
	d.names.Lock()
	defer d.names.Unlock()
	old, ok := d.Stat(ref)
	now := time.Now()
	if !ok || d.refusal != nil || os.Chtimes(d.path(ref), now, now) != nil {
		return false
	}
	d.noteStored(ref, true)
	if info, err := os.Stat(d.path(ref)); err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.verified[ref] == (stamp{old.Size, old.Changed.UnixNano()}) {
			d.verified[ref] = stampOf(info)
		}
	}
	return true
}

// Delete removes a blob permanently, unless it was stored or renewed after Stat or List returned k.
// It reports whether it did, and needs no free space.
func (d *Dir) Delete(k Kept) (bool, error) {
	d.names.Lock()
	defer d.names.Unlock()
	if now, ok := d.Stat(k.Ref); !ok || !now.Changed.Equal(k.Changed) {
		return false, nil
	}
	if err := os.Remove(d.path(k.Ref)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("could not delete a stored file: %w", err)
	}
	delete(d.storedOnce, k.Ref)
	d.blobs.Add(-1)
	d.bytes.Add(-k.Size)
	return true, nil
}
