package frames

import (
	"context"
	"fmt"
	"math"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Audio returns the input and the mediafile.Mix of a video or audio file, from offset seconds after its first
// picture or sample. The graph is "" for a video without decodable audio.
func (s *Service) Audio(ctx context.Context, user cluster.User, f files.File, offset float64) (in ffmpeg.Input, graph string, err error) {
	c, err := s.inspectPlayable(ctx, user, f)
	if err != nil || len(c.probed.Audio) == 0 {
		return in, "", err
	}
	in, err = s.inputAt(ctx, user, c, c.probed.Start+offset)
	return in, mediafile.Mix(c.probed.Audio, c.probed.AudioStart+offset) + c.endFade(offset), err
}

// endFade returns a filter that keeps a video's audio from stopping with a click. Generated audio often ends just
// before its picture. The filter silences whatever follows, so the header and ffprobe must agree on the length.
func (c *clip) endFade(offset float64) string {
	const fade, tolerance = 0.005, 0.05 // seconds
	track := &c.probed.Audio[0]
	start := track.Start + track.Seconds - c.probed.AudioStart - offset - fade
	if c.Frames == 0 || len(c.probed.Audio) > 1 || track.Seconds <= 0 || start <= 0 || math.Abs(track.Seconds-c.Audio.Seconds) > tolerance {
		return ""
	}
	return fmt.Sprintf(",afade=t=out:st=%.6f:d=%g", start, fade)
}

// inspectPlayable is like inspect, but also accepts an audio file.
func (s *Service) inspectPlayable(ctx context.Context, user cluster.User, f files.File) (*clip, error) {
	d, err := s.Media.Describe(ctx, f)
	if err != nil {
		return nil, err
	}
	if d.Kind != mediafile.KindAudio {
		return s.inspect(ctx, user, f)
	}
	c := &clip{Description: d, input: clipinfo.InputOf(f, &d)}
	c.probed, err = s.Media.Prober().Probe(ctx, user, c.input, d.Kind)
	return c, err
}
