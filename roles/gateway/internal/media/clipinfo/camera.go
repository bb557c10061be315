package clipinfo

import (
	"context"
	"errors"
	"math"
	"regexp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// describeQueue is the place in ffprobe's queue that all descriptions share, because a file doesn't name its owner.
const describeQueue cluster.User = ""

var alphaPixels = regexp.MustCompile(`^(yuva|gbrap|rgba|bgra|argb|abgr|ya)`)

// Complete describes a video whose container mediafile only recognises: AVI, MXF or an MPEG transport stream.
// It returns d unchanged if ffprobe can't read the file, and also together with any error.
func (p *Prober) Complete(ctx context.Context, ref cluster.Ref, d mediafile.Description) (mediafile.Description, error) {
	r, err := p.Probe(ctx, describeQueue, ffmpeg.Input{Files: []cluster.Ref{ref}, Ext: "." + d.Format}, d.Kind)
	if errors.Is(err, mediafile.ErrUnreadable) {
		return d, nil
	} else if err != nil {
		return d, err
	}
	full, v := d, &r.Video
	full.Codec, full.Width, full.Height, full.PixelAspect, full.Alpha = v.Codec, v.Width, v.Height, v.PixelAspect(), alphaPixels.MatchString(v.Pixels)
	full.Rate = v.Rate()
	full.Frames = int64(math.Round(r.Seconds * full.Rate.Float()))
	full.Seconds = float64(full.Frames) / full.Rate.Float()
	full.Timecode = mediafile.ParseTimecode(r.Timecode, full.Rate)
	if len(r.Audio) > 0 {
		a := &r.Audio[0]
		full.Audio = mediafile.Audio{Codec: a.Codec, Channels: a.Channels, SampleRate: a.SampleRate}
		full.AudioTracks = len(r.Audio)
	}
	if full.Frames <= 0 || full.Width <= 0 || !full.Valid() {
		return d, nil
	}
	return full, nil
}
