package frames

import (
	"context"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// maxStartOffset is how far from zero the first picture may be, in frames. Players seek to the middle of a frame.
const maxStartOffset = 0.45

// NeedsProxy reports whether browsers would show a video's original differently from From, or not at all. It is
// false for other files. It runs ffprobe once for each video that its description doesn't already rule out.
// A video that lacks frames can have no proxy, and gives ErrTruncated.
func (s *Service) NeedsProxy(ctx context.Context, user cluster.User, f files.File) (bool, error) {
	d, err := s.Media.Describe(ctx, f)
	if err != nil || d.Kind != mediafile.KindVideo || d.Frames == 0 {
		return false, err
	}
	if err := s.CheckComplete(ctx, user, f, d.Frames); err != nil {
		return false, err
	}
	webM := d.Format == "matroska" && !d.IsH264() && d.Rotation == 0 // browsers ignore Matroska's rotation
	named := slices.Contains([]string{".mp4", ".m4v", ".mov", ".webm", ".mkv"}, strings.ToLower(path.Ext(f.Place.Name)))
	if !d.WebCodec || d.Format != "mp4" && !webM || !named || d.AudioTracks > 1 {
		return true, nil
	}
	c, err := s.inspect(ctx, user, f)
	if err != nil {
		return false, err
	}
	for _, a := range c.probed.Audio {
		if a.Discrete() || !slices.Contains([]string{"aac", "mp3", "opus", "vorbis", "flac"}, a.Codec) {
			return true, nil
		}
	}
	return c.probed.Interlaced || c.toneMap() != "" || math.Abs(c.probed.Start)*c.Rate.Float() > maxStartOffset, nil
}
