package proxies

import (
	"bytes"
	"context"
	"errors"
	"image"
	"testing"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

func TestComposedFramesAreBounded(t *testing.T) {
	const rawBytes = 100 * 4 * 256 * 256
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for name, tc := range map[string]struct {
		ctx  context.Context
		room int
		want error
	}{
		"compressed": {t.Context(), rawBytes / 20, nil},
		"too large":  {t.Context(), 10_000, errAnimationTooLarge},
		"cancelled":  {cancelled, 0, context.Canceled},
	} {
		var out bytes.Buffer
		bounds := image.Rect(0, 0, 256, 256)
		c := &compositor{
			ctx: tc.ctx, frames: []mediafile.WebPFrame{{Area: bounds, Seconds: 100}}, rate: 1, out: &out, room: tc.room,
			canvas: image.NewRGBA(bounds), part: image.NewNRGBA(bounds),
		}
		if _, err := c.Write(make([]byte, len(c.part.Pix))); err != nil || !errors.Is(c.err, tc.want) || out.Len() > tc.room {
			t.Errorf("%s: wrote %d bytes: %v, %v", name, out.Len(), err, c.err)
		}
	}
}
