package frames

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// maxHeldFrames is how often a truncated video's last picture may be repeated.
const maxHeldFrames = 2

// ErrTruncated is returned for a frame that a video's header lists, but that its file ends before.
var ErrTruncated = cluster.Errorf(cluster.Invalid, "The file is incomplete: it ends before the video does. Upload a complete copy, or use an earlier part of it.")

// CheckComplete returns ErrTruncated if a file lacks any of its first count frames. ffmpeg would repeat
// the last picture instead. It runs ffprobe only for a file that is described as truncated.
func (s *Service) CheckComplete(ctx context.Context, user cluster.User, f files.File, count int64) error {
	if d, err := s.Media.Describe(ctx, f); err != nil || !d.Truncated {
		return err
	}
	c, err := s.inspect(ctx, user, f)
	if err != nil {
		return err
	}
	last, err := s.Media.Prober().LastPicture(ctx, user, c.input, c.probed.Start)
	if err == nil && float64(count-1) > last*c.Rate.Float()+maxHeldFrames+0.5 {
		return ErrTruncated
	}
	return err
}
