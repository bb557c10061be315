package frames

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// seekMargin is how many seconds before a frame decoding starts at the latest. A frame just before
// a key frame can depend on the previous group of pictures.
const seekMargin = 1

// inputAt returns the input that keeps the file's timestamps and starts somewhat before a time in seconds.
func (s *Service) inputAt(ctx context.Context, user cluster.User, c *clip, at float64) (in ffmpeg.Input, err error) {
	in = c.input
	in.Options, in.ToneMap = []string{"-copyts"}, c.stream.ToneMap()
	from := at - seekMargin
	if in.IsTransportStream() {
		if from, err = s.keyFrameBefore(ctx, user, c, from); err != nil {
			return in, err
		}
	}
	if c.Frames > 1 && c.Kind != mediafile.KindAnimation && from > c.probed.Start {
		in.Options = append(in.Options, "-noaccurate_seek", "-seek_timestamp", "1", "-ss", fmt.Sprintf("%.6f", from))
	}
	if c.Format == "matroska" {
		in.Options = append(in.Options, "-noautorotate") // only newer versions of ffmpeg would rotate it
		if decoder := alphaDecoders[c.stream.Codec]; c.Alpha && decoder != "" {
			in.Options = append(in.Options, "-c:v", decoder)
		}
	}
	return in, nil
}

// alphaDecoders read the alpha channel of a WebM, which ffmpeg's own decoders ignore.
var alphaDecoders = map[string]string{"vp8": "libvpx", "vp9": "libvpx-vp9"}

// keyFrameBefore returns the time at which to enter a transport stream in order to decode it from at onwards.
// Such a stream has no index, so ffmpeg would seek to any packet, and lose the frames up to the next key frame.
func (s *Service) keyFrameBefore(ctx context.Context, user cluster.User, c *clip, at float64) (float64, error) {
	for window := 2.0; at-window > c.probed.Start; window *= 8 {
		interval := fmt.Sprintf("%.6f%%%.6f", at-window, at)
		raw, err := s.Runner.Inspect(ctx, user, c.input, "-select_streams", "v:0", "-read_intervals", interval, "-show_entries", "packet=dts_time,flags")
		if err != nil {
			return 0, err
		}
		var out struct {
			Packets []struct {
				Time  *float64 `json:"dts_time,string"`
				Flags string
			}
		}
		if err := json.Unmarshal(raw, &out); err != nil {
			return 0, fmt.Errorf("read ffprobe's packets: %w", err)
		}
		for _, p := range slices.Backward(out.Packets) {
			if strings.HasPrefix(p.Flags, "K") && p.Time != nil && *p.Time <= at {
				return *p.Time - 1/c.Rate.Float(), nil
			}
		}
	}
	return c.probed.Start, nil
}
