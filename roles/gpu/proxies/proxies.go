// Package proxies makes what pages show in place of a result: a poster of each picture and film,
// and a proxy of what browsers cannot show or would load for long (ProRes, EXR). It promises that
// the result itself is only read, and by a process that is held as a ComfyUI is. It refuses to be
// needed: without ffmpeg films have none, and pages say what they cannot show.
//
//	proxies.go  what is made of which file      ffmpeg.go  how, and within which bounds
//	video.go    posters and proxies of video    tonemap.go HDR to SDR
package proxies

import (
	"bytes"
	"context"
	"io"
	"path"
	"strings"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/picture"
)

// light is up to how many bytes a picture is its own poster.
const light = 128 << 10

// Maker makes them on one machine, for all its workers.
type Maker struct {
	pictures picture.Readers
	user     string
}

// New makes a Maker whose ffmpeg runs as that OS user; see sandbox.FindUsers.
func New(user string) *Maker { return &Maker{user: user} }

// Make puts them into blobs, which has the result. Of what needs or can have none it returns the zero
// value; with an error it returns what was made before.
func (m *Maker) Make(ctx context.Context, blobs blob.Store, of files.NewOutput) (made files.Proxies, err error) {
	switch ending := strings.ToLower(path.Ext(of.Name)); ending {
	case ".png", ".jpg", ".jpeg", ".webp":
		if of.Size <= light {
			return made, nil
		}
		var out bytes.Buffer
		from := picture.Source{Size: of.Size, Open: func() (io.ReadCloser, error) { return blobs.Open(ctx, of.Ref) }}
		if err := m.pictures.Small(ctx, "", files.PosterSide, &out, from); err != nil {
			return made, err
		}
		made.Poster, _, err = blobs.Put(ctx, &out, int64(out.Len()))
		return made, err
	default:
		if formats[ending] == "" || !Films() || of.Size > maxSource {
			return made, nil
		}
		return m.convert(ctx, blobs, of, formats[ending])
	}
}
