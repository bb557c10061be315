// Package proxies makes what pages show in place of a result: a poster of each picture and film,
// and a proxy of what browsers cannot show or would load for long (ProRes, EXR). It promises that
// the result itself is only read, and by a process that is held as a ComfyUI is. It refuses to be
// needed: without ffmpeg films have none, and pages say what they cannot show.
//
//	proxies.go  what is made of which file      ffmpeg.go  how, and within which bounds
//	video.go    posters and proxies of video    animation.go  animated WebP, PNG and GIF as video
package proxies

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/picture"
)

// light is up to how many bytes a picture is its own poster.
const light = 128 << 10

// Maker makes them on one machine, for all its workers.
type Maker struct {
	// AwaitFFmpeg, if set, waits while ffmpeg is being installed.
	AwaitFFmpeg func(context.Context) error

	pictures picture.Readers
	user     string
}

// New makes a Maker whose ffmpeg runs as that OS user; see sandbox.FindUsers.
func New(user string) *Maker { return &Maker{user: user} }

// Make puts them into blobs, which has the result. Of what needs or can have none it returns the zero
// value; with an error it returns what was made before.
func (m *Maker) Make(ctx context.Context, blobs blob.Store, of files.NewOutput) (made files.Proxies, err error) {
	d := describe(ctx, blobs, of.Ref)
	extension := strings.TrimPrefix(strings.ToLower(path.Ext(of.Name)), ".")
	format := cmp.Or(formats[d.Format], formats[extension])
	if (format != "" || d.Kind == mediafile.KindAnimation) && d.Kind != mediafile.KindAudio && of.Size <= maxSource && m.hasFFmpeg(ctx) {
		if made, err = m.convert(ctx, blobs, of, &d, format); made.Poster != "" {
			return made, err
		}
	}
	if of.Size <= light || !slices.Contains([]string{"png", "jpg", "jpeg", "webp"}, extension) {
		return made, err
	}
	var out bytes.Buffer
	from := picture.Source{Size: of.Size, Open: func() (io.ReadCloser, error) { return blobs.Open(ctx, of.Ref) }}
	if smallErr := m.pictures.Small(ctx, "", files.PosterSide, &out, from); smallErr != nil {
		return made, errors.Join(err, smallErr)
	}
	poster, _, putErr := blobs.Put(ctx, &out, int64(out.Len()))
	return files.Proxies{Poster: poster}, errors.Join(err, putErr)
}

func (m *Maker) hasFFmpeg(ctx context.Context) bool {
	if m.AwaitFFmpeg != nil {
		_ = m.AwaitFFmpeg(ctx) // The machine may have an ffmpeg from elsewhere.
	}
	return Films()
}

// describe returns the zero Description on failure, because ffmpeg may still be able to read the file.
func describe(ctx context.Context, blobs blob.Store, ref blob.Ref) (d mediafile.Description) {
	if file, err := blobs.Open(ctx, ref); err == nil {
		d, _ = mediafile.Describe(ctx, file, file.Size())
		_ = file.Close() // it was only read
	}
	return d
}
