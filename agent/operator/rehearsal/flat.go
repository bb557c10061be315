package rehearsal

import (
	"bytes"
	"context"
	"image"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/picture"
)

// flatTolerance allows for compression noise, in levels out of 255.
const flatTolerance = 3

// isFlat reports whether the result with this thumbnail is one colour throughout, as when a model
// computes NaN. A video's thumbnail is its middle frame, which decides alone if ffmpeg can't sample the rest.
func (s *Stage) isFlat(ctx context.Context, user cluster.User, thumbnail []byte, results []files.File) bool {
	flat := func(encoded []byte) bool {
		open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(encoded)), nil }
		pixels, err := s.pictures.Pixels(ctx, string(user), picture.Source{Size: int64(len(encoded)), Open: open})
		return err == nil && hasOneColour(pixels)
	}
	if len(thumbnail) == 0 || !flat(thumbnail) {
		return false
	}
	for _, f := range results {
		if f.Proxies.Millis > 0 && f.Proxies.Poster == thumbnailSource(results) {
			sheet, err := s.Gateway.ContactSheet(ctx, user, f)
			return err != nil || flat(sheet)
		}
	}
	return true
}

func hasOneColour(img *image.NRGBA) bool {
	for i, value := range img.Pix {
		if first := img.Pix[i%4]; max(value, first)-min(value, first) > flatTolerance {
			return false
		}
	}
	return true
}
