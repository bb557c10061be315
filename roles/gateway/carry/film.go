package carry

import (
	"context"
	"errors"
	"io"

	"github.com/abema/go-mp4"
	"github.com/ahelme/comfyume/cluster/files"
)

// length is how long a film is. Zero is not known.
type length struct {
	frames int64
	rate   int64 // frames a second, as a timecode counts them
}

// Bounds of what is read of a film: strangers' programs wrote it.
const (
	maxBoxes = 2000
	maxBox   = 1 << 20 // bytes
	maxRate  = 240
)

var errOdd = errors.New("too many boxes")

// lengthOf reads the head of an MP4 or QuickTime file: how many frames its first picture track has, and how long each lasts.
func (k *Carrier) lengthOf(ctx context.Context, f files.File) length {
	b, err := k.cfg.Blobs.Open(ctx, f.Ref)
	if err != nil {
		return length{} // the ZIP breaks off when the film's turn comes
	}
	defer b.Close()
	return measure(b)
}

func measure(film io.ReadSeeker) (found length) {
	var scale int64
	pictures, boxes := false, 0
	_, _ = mp4.ReadBoxStructure(film, func(h *mp4.ReadHandle) (any, error) { // what was read before an error counts
		if boxes++; boxes > maxBoxes {
			return nil, errOdd
		}
		switch h.BoxInfo.Type.String() {
		case "moov", "trak", "mdia", "minf", "stbl":
			return h.Expand()
		case "mdhd", "hdlr", "stts":
		default:
			return nil, nil
		}
		if found.frames > 0 || h.BoxInfo.Size > maxBox {
			return nil, nil
		}
		box, _, err := h.ReadPayload()
		if err != nil {
			return nil, err
		}
		switch box := box.(type) {
		case *mp4.Mdhd:
			scale = int64(box.Timescale)
		case *mp4.Hdlr:
			pictures = pictures || string(box.HandlerType[:]) == "vide"
		case *mp4.Stts:
			if pictures && len(box.Entries) > 0 && box.Entries[0].SampleDelta > 0 {
				each := int64(box.Entries[0].SampleDelta)
				found.rate = (scale + each/2) / each
				for _, e := range box.Entries {
					found.frames += int64(e.SampleCount)
				}
			}
		}
		return nil, nil
	})
	if found.rate <= 0 || found.rate > maxRate {
		return length{}
	}
	return found
}
