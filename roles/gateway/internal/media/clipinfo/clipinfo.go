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
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/faststart"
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
	whole, headers *loader // apart, so that playback never waits for a scan
}

// New returns an empty Cache.
func New(open Opener) *Cache {
	return &Cache{newLoader(open, mediafile.Describe), newLoader(open, mediafile.DescribeHeader)}
}

// Describe returns the zero Description for a file that is not readable media. Containers such as
// AVI and MXF get their timing and audio channels from their proxy, which has the same frames. So
// does an animation, whose proxy repeats the frames that its encoder merged. Start is that of the proxy,
// which is what plays. If the original can't be read now, the proxy's timing is returned together with the error.
func (c *Cache) Describe(ctx context.Context, f files.File) (mediafile.Description, error) {
	d, err := c.whole.load(ctx, f.Ref)
	timed := d.Frames > 0 && d.Kind != mediafile.KindAnimation
	if timed && d.Start == 0 || f.Proxies.Proxy == "" || d.Kind == mediafile.KindImage {
		return d, err
	}
	if proxy, proxyErr := c.whole.load(ctx, f.Proxies.Proxy); errors.Is(proxyErr, blob.ErrLost) {
		return d, err
	} else if proxy.Frames == 0 {
		err = errors.Join(err, proxyErr)
	} else if timed {
		d.Start = proxy.Start
	} else {
		d.Kind, d.Frames, d.Seconds, d.Rate, d.Variable = cmp.Or(d.Kind, proxy.Kind), proxy.Frames, proxy.Seconds, proxy.Rate, proxy.Variable
		d.Start, d.Audio.Channels = proxy.Start, proxy.Audio.Channels
	}
	return d, err
}

// Known returns a blob's description if Describe has cached it, and otherwise the zero value.
func (c *Cache) Known(ref cluster.Ref) mediafile.Description {
	d, _ := c.whole.known.Get(ref)
	return d
}

// Header describes a blob without scanning it.
func (c *Cache) Header(ctx context.Context, ref cluster.Ref) (mediafile.Description, error) {
	return c.headers.load(ctx, ref)
}

// WithColourTags returns content with any missing colour tags, and whether there were any. content is the
// blob ref, with or without its metadata.
func (c *Cache) WithColourTags(ctx context.Context, ref cluster.Ref, content io.ReaderAt, size int64) (_ *io.SectionReader, added bool, _ error) {
	d, err := c.headers.load(ctx, ref)
	if err != nil {
		return nil, false, err
	}
	tagged, err := mediafile.WithColourTags(ctx, content, size, &d)
	return tagged, d.UntaggedBT601, err
}

// ForPlayback returns the bytes to give a video player: content with any missing colour tags, and with its
// index at the front. content is the blob ref, with or without its metadata. changes is "" if the bytes are
// the same, and is otherwise to be added to the ETag, so that a browser never joins ranges of both.
func (c *Cache) ForPlayback(ctx context.Context, ref cluster.Ref, content io.ReaderAt, size int64) (_ *io.SectionReader, changes string, _ error) {
	tagged, added, err := c.WithColourTags(ctx, ref, content, size)
	if err != nil {
		return nil, "", err
	}
	if added {
		changes = "-bt601"
	}
	if moved, ok := faststart.Open(tagged, tagged.Size()); ok {
		return io.NewSectionReader(moved, 0, tagged.Size()), changes + "-faststart", nil
	}
	return tagged, changes, nil
}

type describer func(context.Context, io.ReaderAt, int64) (mediafile.Description, error)

// loader caches one kind of description.
type loader struct {
	open     Opener
	describe describer
	known    *cache.Cache[cluster.Ref, mediafile.Description]
	readers  chan struct{}
	streams  chan struct{} // for files in the backup bucket, which may stall
}

func newLoader(open Opener, describe describer) *loader {
	return &loader{open, describe, cache.New[cluster.Ref, mediafile.Description](maxCacheBytes), make(chan struct{}, maxReaders), make(chan struct{}, maxReaders)}
}

func (l *loader) load(ctx context.Context, ref cluster.Ref) (mediafile.Description, error) {
	return l.known.Load(ref, func() (d mediafile.Description, _ int, err error) {
		file, err := l.open(ctx, ref)
		if err != nil {
			return d, 0, err
		}
		defer func() {
			if err = errors.Join(err, file.Close()); err != nil {
				d = mediafile.Description{}
			}
		}()
		slots := l.readers
		if _, streamed := file.(interface{ Streamed() }); streamed {
			slots = l.streams
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return d, 0, ctx.Err()
		}
		if d, err = l.describe(ctx, file, file.Size()); errors.Is(err, mediafile.ErrUnreadable) {
			err = nil // cached, so that the file is not scanned again
		}
		return d, entryBytes, err
	})
}
