package media

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/picture"
)

// maxConvertedSide bounds a converted copy, in pixels. A 12-megapixel photo keeps its size.
const maxConvertedSide = 4096

// Converter makes an upright sRGB copy of one stored image.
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
	from := c.store.source(ctx, c.file)
	from.Slow = c.heif
	for {
		err := c.store.pictures.Display(ctx, string(c.user), maxConvertedSide, out, from)
		switch {
		case ctx.Err() != nil:
			return false, context.Cause(ctx)
		case errors.Is(err, picture.ErrUnreadable) && !c.heif:
			return false, nil
		case !errors.Is(err, picture.ErrBusy):
			return err == nil, unread(err)
		}
	}
}

func isHEIF(name string) bool {
	return slices.Contains([]string{".heic", ".heif", ".avif"}, strings.ToLower(path.Ext(name)))
}
