package frames

import (
	"context"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Range tells ffmpeg how to read a file from one frame onwards.
type Range struct {
	Input ffmpeg.Input
	// Video gives the frames that the player shows, as RGB with square pixels, at a constant rate and
	// starting at time zero. An image gives one frame.
	Video []string
	// Audio moves the first frame's time to zero. Earlier samples have negative times.
	Audio []string
}

// From returns the Range that starts at frame first, counted at rate, and fits into width by height.
func (s *Service) From(ctx context.Context, user cluster.User, f files.File, first int64, rate mediafile.Fraction, width, height int) (Range, error) {
	c, err := s.inspect(ctx, user, f)
	if err != nil {
		return Range{}, err
	}
	start, shift := c.origin+float64(first)/rate.Float(), "PTS-STARTPTS"
	if c.Frames > 1 {
		shift = fmt.Sprintf("PTS-%.6f/TB", start)
	}
	size := fmt.Sprintf("'max(2,round(min(%d,%d*dar)/2)*2)':'max(2,round(min(%[2]d,%[1]d/dar)/2)*2)'", width, height)
	timing := []string{"settb=AVTB", "setpts=" + shift, fmt.Sprintf("fps=fps=%d/%d:start_time=0:eof_action=pass", rate.Num, rate.Den)}
	return Range{Input: c.inputAt(start), Video: slices.Concat(timing, c.displayFilters(size)), Audio: []string{"asetpts=" + shift}}, nil
}
