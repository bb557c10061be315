package frames

import (
	"context"
	"math"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// maxStartOffset is how far from zero the first picture may be, in frames. Players seek to the middle of a frame.
const maxStartOffset = 0.45

// NeedsProxy applies mediafile's rule to stored video and audio, and is also true if the picture starts late. It is
// false for other files. It runs ffprobe once for each file that its description doesn't already rule out.
// A video that lacks frames can have no proxy, and gives ErrTruncated.
func (s *Service) NeedsProxy(ctx context.Context, user cluster.User, f files.File) (bool, error) {
	d, err := s.Media.Describe(ctx, f)
	if err != nil || d.Kind != mediafile.KindAudio && (d.Kind != mediafile.KindVideo || d.Frames == 0) {
		return false, err
	}
	if err := s.CheckComplete(ctx, user, f, d.Frames); err != nil {
		return false, err
	}
	if d.NeedsProxy(f.Place.Name, &mediafile.Streams{}) {
		return true, nil
	}
	c, err := s.inspectPlayable(ctx, user, f)
	if err != nil {
		return false, err
	}
	return d.NeedsProxy(f.Place.Name, &c.probed.Streams) || math.Abs(c.probed.Start)*c.Rate.Float() > maxStartOffset, nil
}
