// Package clipinfo describes stored files when they are first needed, and remembers the result.
package clipinfo

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/faststart"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

const (
	maxCacheBytes = 8 << 20
	entryBytes    = 256
	maxReaders    = 4 // files that are inspected at once
)

// Opener opens a blob.
type Opener func(context.Context, cluster.Ref) (blob.File, error)

// Cache is safe for concurrent use.
type Cache struct {
	open    Opener
	known   *cache.Cache[cluster.Ref, mediafile.Description]
	readers chan struct{}
}

// New returns an empty Cache.
func New(open Opener) *Cache {
	return &Cache{open, cache.New[cluster.Ref, mediafile.Description](maxCacheBytes), make(chan struct{}, maxReaders)}
}

// Describe returns the zero Description for a file that is not readable media. Containers such as
// AVI and MXF get their timing and audio channels from their proxy, which has the same frames. So
// does an animation, whose proxy repeats the frames that its encoder merged.
func (c *Cache) Describe(ctx context.Context, f files.File) (mediafile.Description, error) {
	d, err := c.load(ctx, f.Ref)
	if d.Frames > 0 && d.Kind != mediafile.KindAnimation || f.Proxies.Proxy == "" || d.Kind == mediafile.KindImage {
		return d, err
	}
	if proxy, proxyErr := c.load(ctx, f.Proxies.Proxy); proxy.Frames == 0 {
		err = errors.Join(err, proxyErr)
	} else {
		d.Kind, d.Frames, d.Seconds, d.Rate, d.Variable = cmp.Or(d.Kind, proxy.Kind), proxy.Frames, proxy.Seconds, proxy.Rate, proxy.Variable
		d.Audio.Channels, err = proxy.Audio.Channels, nil
	}
	return d, err
}

// ForPlayback returns the bytes to give a video player: content with any missing colour tags, and with its
// index at the front. content is the blob ref, with or without its metadata. changes is "" if the bytes are
// the same, and is otherwise to be added to the ETag, so that a browser never joins ranges of both.
func (c *Cache) ForPlayback(ctx context.Context, ref cluster.Ref, content io.ReaderAt, size int64) (_ *io.SectionReader, changes string, _ error) {
	d, err := c.load(ctx, ref)
	if err != nil {
		return nil, "", err
	}
	tagged, err := mediafile.WithColourTags(ctx, content, size, &d)
	if err != nil {
		return nil, "", err
	}
	if d.UntaggedBT601 {
		changes = "-bt601"
	}
	if moved, ok := faststart.Open(tagged, tagged.Size()); ok {
		return io.NewSectionReader(moved, 0, tagged.Size()), changes + "-faststart", nil
	}
	return tagged, changes, nil
}

func (c *Cache) load(ctx context.Context, ref cluster.Ref) (mediafile.Description, error) {
	return c.known.Load(ref, func() (d mediafile.Description, _ int, err error) {
		file, err := c.open(ctx, ref)
		if err != nil {
			return d, 0, err
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		select {
		case c.readers <- struct{}{}:
			defer func() { <-c.readers }()
		case <-ctx.Done():
			return d, 0, ctx.Err()
		}
		if d, err = mediafile.Describe(ctx, file, file.Size()); errors.Is(err, mediafile.ErrUnreadable) {
			err = nil // cached, so that the file is not scanned again
		}
		return d, entryBytes, err
	})
}
