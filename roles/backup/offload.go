package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/cure"
)

// An offloaded file is an ordinary object below blobs/, where no release deletes anything. Its
// segment list marks it as one that servers may have dropped, and lets a reader check any part of it.
const (
	offloaded   = "offloaded/"
	damageMarks = "damaged/"
	storeFile   = "store.json" // not part of the marker, which earlier releases rewrite without unknown fields
	segmentSize = 1 << 20
)

func segmentsName(ref cluster.Ref) string { return offloaded + string(ref[:2]) + "/" + string(ref) }

type storeRecord struct {
	Schema int    `json:"schema_version"`
	ID     string `json:"id"`
}

// ID returns the target's identity, or "" if it has none yet. The identity is stored in the target,
// so it survives new keys and a new address, and a copy of the target has the same one.
func (v *Vault) ID(ctx context.Context) (string, error) {
	raw, err := small(ctx, v.shelf, storeFile)
	if cluster.CodeOf(err) == cluster.NotFound {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	var r storeRecord
	if json.Unmarshal(raw, &r) != nil || r.ID == "" {
		return "", cluster.Errorf(cluster.Internal, "%s in %s is corrupt", storeFile, v.Place())
	}
	return r.ID, nil
}

// EnsureID is like ID, but creates a missing identity. It fails unless the target has been prepared
// for the workshop.
func (v *Vault) EnsureID(ctx context.Context, workshop string) (string, error) {
	known, err := v.marker(ctx)
	if err != nil {
		return "", err
	}
	if !slices.Contains(known.Workshops, workshop) {
		return "", cluster.Errorf(cluster.Conflict, "%s contains backups from a different workshop, so nothing was written. %s", v.Place(), cure.BackupForeign.Say())
	}
	if id, err := v.ID(ctx); err != nil || id != "" {
		return id, err
	}
	raw, err := json.Marshal(storeRecord{Schema: 1, ID: rand.Text()})
	if err == nil {
		err = v.shelf.Create(ctx, storeFile, raw)
	}
	if err != nil && cluster.CodeOf(err) != cluster.Conflict { // Conflict: another machine was first
		return "", err
	}
	id, err := v.ID(ctx)
	if err == nil && id == "" {
		err = cluster.Errorf(cluster.Unavailable, "%s did not store %s", v.Place(), storeFile)
	}
	return id, err
}

// Offload makes sure that the target has an intact copy of a file. It uploads the file if the copy is
// missing or corrupt, and always reads all of it back. It doesn't wait for a running backup.
func (v *Vault) Offload(ctx context.Context, ref cluster.Ref, from blob.File) error {
	list, err := scan(ctx, ref, io.NewSectionReader(from, 0, from.Size()))
	if err != nil {
		return err
	}
	// The list goes first: from then on, no machine quarantines the file.
	v.quarantining.RLock()
	err = v.putSegments(ctx, ref, list)
	v.quarantining.RUnlock()
	if err != nil {
		return err
	}
	_, err = v.scanStored(ctx, ref)
	if code := cluster.CodeOf(err); err == nil || code != cluster.NotFound && code != cluster.Internal {
		return err
	}
	if err := v.putBlob(ctx, ref, from); err != nil {
		return err
	}
	if _, err = v.scanStored(ctx, ref); err != nil {
		return err
	}
	return v.shelf.Remove(ctx, damageMarks+string(ref))
}

// Offloaded returns the files that Offload has been called for, by any machine at any time.
func (v *Vault) Offloaded(ctx context.Context) (map[cluster.Ref]bool, error) {
	objects, err := listSizes(ctx, v.shelf, offloaded)
	refs := map[cluster.Ref]bool{}
	for name := range objects {
		refs[cluster.Ref(path.Base(name))] = true
	}
	return refs, err
}

// Sizes lists the target's files without reading them.
func (v *Vault) Sizes(ctx context.Context) (map[cluster.Ref]int64, error) {
	objects, err := listSizes(ctx, v.shelf, blobs)
	sizes := map[cluster.Ref]int64{}
	for name, size := range objects {
		if ref := cluster.Ref(path.Base(name)); ref.Valid() && name == blobName(ref) {
			sizes[ref] = size
		}
	}
	return sizes, err
}

// VerifyOffloaded reads all of an offloaded file, and returns its size if it is intact. It fails
// with NotFound for a file that has never been offloaded.
func (v *Vault) VerifyOffloaded(ctx context.Context, ref cluster.Ref) (int64, error) {
	if !ref.Valid() {
		return 0, cluster.Errorf(cluster.NotFound, "no such file")
	}
	if _, err := v.shelf.Size(ctx, segmentsName(ref)); err != nil {
		return 0, err
	}
	list, err := v.scanStored(ctx, ref)
	return list.size, err
}

// loadDamage records as damaged the offloaded files that have a damage mark or the wrong size in the
// listing, and returns the marks. A corrupt offloaded file stays in place, so without its mark it
// would look intact after a restart.
func (v *Vault) loadDamage(ctx context.Context, sizes map[cluster.Ref]int64, listing map[string]int64) (map[string]int64, error) {
	if len(sizes) == 0 {
		return nil, nil
	}
	marks, err := listSizes(ctx, v.shelf, damageMarks)
	for ref, want := range sizes {
		_, marked := marks[damageMarks+string(ref)]
		if size, listed := listing[blobName(ref)]; marked || listed && size != want {
			v.found(blobName(ref), false)
		}
	}
	return marks, err
}

// saveDamage updates the damage marks after a backup has repaired what it could.
func (v *Vault) saveDamage(ctx context.Context, sizes map[cluster.Ref]int64, marks map[string]int64) {
	for ref := range sizes {
		var err error
		name := damageMarks + string(ref)
		switch _, marked := marks[name]; {
		case marked == v.Damaged(ref):
		case marked:
			err = v.shelf.Remove(ctx, name)
		default:
			err = v.putVerified(ctx, name, []byte("corrupt or missing\n"))
		}
		if err != nil {
			v.log.Warn("could not update a file's damage mark", "ref", ref.Short(), "err", err)
		}
	}
}

// segments describes a file that matched its name.
type segments struct {
	size int64
	sums []byte // the SHA-256 of each segment in turn
}

// trailer ends a stored list. It ties the list to its file, and reveals damage to the list.
func (s segments) trailer(ref cluster.Ref) []byte {
	sum := sha256.Sum256(append(fmt.Appendf(nil, "%s %d\n", ref, s.size), s.sums...))
	return sum[:]
}

// parseSegments reports whether raw is the intact list of a file of this name and size.
func parseSegments(raw []byte, ref cluster.Ref, size int64) (segments, bool) {
	n := (size + segmentSize - 1) / segmentSize * sha256.Size
	if size < 0 || int64(len(raw)) != n+sha256.Size {
		return segments{}, false
	}
	s := segments{size, raw[:n]}
	return s, bytes.Equal(raw[n:], s.trailer(ref))
}

func (v *Vault) putSegments(ctx context.Context, ref cluster.Ref, s segments) error {
	raw := slices.Concat(s.sums, s.trailer(ref))
	sum := sha256.Sum256(raw)
	return v.shelf.Put(ctx, segmentsName(ref), bytes.NewReader(raw), int64(len(raw)), hex.EncodeToString(sum[:]))
}

// scan reads a whole file and computes its segment list. It fails if the file doesn't match its name.
func scan(ctx context.Context, ref cluster.Ref, r io.Reader) (segments, error) {
	var s segments
	whole, segment := newSum(), sha256.New()
	for {
		segment.Reset()
		n, err := io.CopyN(io.MultiWriter(whole, segment), &stoppable{ctx, r}, segmentSize)
		if n > 0 {
			s.size, s.sums = s.size+n, segment.Sum(s.sums)
		}
		switch {
		case err == nil:
		case !errors.Is(err, io.EOF):
			return segments{}, err
		case whole.hex() != string(ref):
			return segments{}, cluster.Errorf(cluster.Internal, "file %s does not match its checksum", ref.Short())
		default:
			return s, nil
		}
	}
}

// scanStored scans the target's copy of a file, and records whether it is intact.
func (v *Vault) scanStored(ctx context.Context, ref cluster.Ref) (segments, error) {
	r, _, err := v.shelf.Open(ctx, blobName(ref))
	if err != nil {
		return segments{}, v.diagnose(ctx, err)
	}
	defer func() { _ = r.Close() }() // It is only read.
	s, err := scan(ctx, ref, r)
	if ctx.Err() == nil && !Unreachable(err) {
		v.found(blobName(ref), err == nil)
	}
	return s, err
}

// maxCachedSums bounds a segmentCache, in bytes. It covers 128 GB of files.
const maxCachedSums = 4 << 20

// segmentCache saves a request each time that a player seeks.
type segmentCache struct {
	mu    sync.Mutex
	lists map[cluster.Ref]segments
	bytes int
}

func (c *segmentCache) get(ref cluster.Ref) (segments, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.lists[ref]
	return s, ok
}

func (c *segmentCache) put(ref cluster.Ref, s segments) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lists == nil || c.bytes > maxCachedSums {
		c.lists, c.bytes = map[cluster.Ref]segments{}, 0
	}
	c.lists[ref] = s
	c.bytes += len(ref) + cap(s.sums)
}
