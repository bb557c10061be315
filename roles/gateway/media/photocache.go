package media

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/quota"
)

// Limits of the cache of converted photos.
const (
	maxPhotos     = 200 // each is an open file
	maxPhotoBytes = 1 << 30
)

type photoKey struct {
	user    cluster.User
	content cluster.Ref
	variant string
}

// cachedPhoto has a file that is open but deleted, so it never outlives the process.
type cachedPhoto struct {
	converting chan struct{} // a lock whose waiters can give up
	file       *os.File      // nil until it is converted
	size       int64
	place      files.Place
	used       time.Time
	readers    int
}

// photoCache keeps the most recently used conversions on disk, for as long as their originals exist.
type photoCache struct {
	dir      string
	files    func(func(*files.Table))
	quotas   *quota.Book
	maxBytes int64

	mu      sync.Mutex
	entries map[photoKey]*cachedPhoto
}

// open returns a conversion, which can be read until release is called. Concurrent callers share one call of convert.
func (c *photoCache) open(ctx context.Context, key photoKey, place files.Place, convert func(io.Writer) error) (_ *io.SectionReader, release func(), err error) {
	c.mu.Lock()
	p := cmp.Or(c.entries[key], &cachedPhoto{converting: make(chan struct{}, 1)})
	c.entries[key], p.place, p.used = p, place, time.Now()
	p.readers++
	c.mu.Unlock()
	release = func() {
		c.mu.Lock()
		p.readers--
		c.mu.Unlock()
		c.evict(c.maxBytes)
	}
	select {
	case p.converting <- struct{}{}:
		if p.file == nil {
			err = c.fill(key.user, p, convert)
		}
		<-p.converting
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		release()
		return nil, nil, err
	}
	return io.NewSectionReader(p.file, 0, p.size), release, nil
}

// checkSpace applies the disk guard to bytes that are already written. They don't count towards a storage limit.
func (c *photoCache) checkSpace(user cluster.User, written int64) error {
	if c.quotas == nil {
		return nil
	}
	return c.quotas.Of(user).SpaceFor(quota.Upload{Bytes: written, Written: written, Document: true})
}

func (c *photoCache) fill(user cluster.User, p *cachedPhoto, convert func(io.Writer) error) error {
	c.evict(c.maxBytes)
	if err := c.checkSpace(user, 0); err != nil {
		return err
	}
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(c.dir, "photo-")
	if err != nil {
		return err
	}
	err = errors.Join(os.Remove(file.Name()), convert(file))
	size, seekErr := file.Seek(0, io.SeekEnd)
	if err != nil || seekErr != nil {
		return errors.Join(err, seekErr, file.Close())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p.file, p.size = file, size
	return nil
}

// evict drops the idle entries whose originals were deleted or replaced, and the oldest that don't fit in room bytes.
// It drops all idle entries if the disk guard would refuse an upload of their size.
func (c *photoCache) evict(room int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	newestFirst := func(a, b photoKey) int { return c.entries[b].used.Compare(c.entries[a].used) }
	keys, total := slices.SortedFunc(maps.Keys(c.entries), newestFirst), int64(0)
	for _, p := range c.entries {
		total += p.size
	}
	if total > 0 && c.checkSpace(keys[0].user, total) != nil {
		room = 0
	}
	for i, key := range keys {
		p := c.entries[key]
		var original files.File
		c.files(func(t *files.Table) { original, _ = t.File(key.user, p.place) })
		if p.readers > 0 || p.file != nil && original.Ref == key.content && p.size <= room && i < maxPhotos {
			room -= p.size
			continue
		}
		delete(c.entries, key)
		_ = p.file.Close() // It is deleted already, or nil.
	}
}
