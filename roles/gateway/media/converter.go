package media

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/picture"
)

// maxConvertedSide bounds a converted copy, in pixels. A 12-megapixel photo keeps its size.
const maxConvertedSide = 4096

// Converter makes an upright sRGB copy of one stored image, once.
type Converter struct {
	store *Store
	user  cluster.User
	file  files.File
	heif  bool
}

// Converter returns the Converter of an image. heif says that its content is HEIC or AVIF, whatever its name.
func (m *Store) Converter(user cluster.User, f files.File, heif bool) *Converter {
	return &Converter{store: m, user: user, file: f, heif: heif}
}

// WritePNG waits for its turn until ctx ends. It returns false for a damaged image that ffmpeg, which
// is more tolerant, may still read.
func (c *Converter) WritePNG(ctx context.Context, out io.Writer) (bool, error) {
	png, release, err := c.open(ctx)
	if errors.Is(err, picture.ErrUnreadable) && !c.heif {
		return false, nil
	} else if err != nil {
		return false, unread(err)
	}
	defer release()
	_, err = io.Copy(out, png)
	return err == nil, err
}

func (c *Converter) open(ctx context.Context) (_ *io.SectionReader, release func(), _ error) {
	return c.store.photos.open(ctx, photoKey{c.user, c.file.Ref, ""}, c.file.Place, func(out io.Writer) error {
		from, err := c.store.source(ctx, c.file), picture.ErrBusy
		from.Slow = c.heif
		for errors.Is(err, picture.ErrBusy) && ctx.Err() == nil {
			err = c.store.pictures.Display(ctx, string(c.user), maxConvertedSide, out, from)
		}
		return cmp.Or(context.Cause(ctx), err)
	})
}

// Still returns a compressed PNG of the image, or of the crop that a non-empty name identifies. It calls extract only
// if that isn't cached.
func (c *Converter) Still(ctx context.Context, crop string, extract func(io.Writer) error) ([]byte, error) {
	png, release, err := c.open(ctx) // This comes first, so that no ffmpeg slot is held while it converts.
	if err == nil {
		defer release()
	}
	if !c.heif || err == nil && crop != "" {
		if png, release, err = c.store.photos.open(ctx, photoKey{c.user, c.file.Ref, "still " + crop}, c.file.Place, extract); err == nil {
			defer release()
		}
	}
	if err != nil {
		return nil, unread(err)
	}
	image := make([]byte, png.Size())
	_, err = io.ReadFull(png, image)
	return image, err
}

// displaySource is source, with a HEIC or AVIF image replaced by its cached copy until release is called.
func (m *Store) displaySource(c *web.Call, f files.File) (_ picture.Source, release func()) {
	from := m.source(c, f)
	if from.Slow || f.Place.Area == files.Input { // A HEIC photo is often named .jpg.
		d, _ := m.clips.Describe(c.Life, f) // Reading the image reports any failure.
		from.Slow = from.Slow || d.IsHEIF()
	}
	if from.Slow {
		if png, release, err := m.Converter(c.User, f, true).open(c.Life); err == nil { // A full disk needn't cost the thumbnail.
			return picture.Source{Size: png.Size(), Slow: true, Open: func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(png, 0, png.Size())), nil }}, release
		}
	}
	return from, func() {}
}

func isHEIF(name string) bool {
	return slices.Contains([]string{".heic", ".heif", ".avif"}, strings.ToLower(path.Ext(name)))
}
