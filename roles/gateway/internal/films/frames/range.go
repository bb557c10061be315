package frames

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Range tells ffmpeg how to read a file from one frame onwards.
type Range struct {
	Input ffmpeg.Input
	// Video gives the frames that the player shows, with square pixels, at a constant rate and
	// starting at time zero. An image gives one frame.
	Video []string
	// YUV is set if these frames are limited-range BT.709 in yuv420p. Otherwise they are RGB.
	YUV bool
}

// Output is the rate and size of a Range.
type Output struct {
	Rate          mediafile.Fraction
	Width, Height int
	Fill          bool // crop the picture to this size, instead of fitting it inside
}

// tieBreak, in seconds, moves every picture that starts exactly between two frames to the later one.
const tieBreak = 5e-6

// From returns the Range that starts at frame first, counted at the output's rate.
func (s *Service) From(ctx context.Context, user cluster.User, f files.File, first int64, out Output) (Range, error) {
	c, err := s.inspect(ctx, user, f)
	if err != nil {
		return Range{}, err
	}
	return s.rangeAt(ctx, user, c, float64(first)/out.Rate.Float(), out)
}

// rangeAt returns the Range that starts offset seconds after a clip's first picture.
func (s *Service) rangeAt(ctx context.Context, user cluster.User, c *clip, offset float64, out Output) (_ Range, err error) {
	start, shift := c.probed.Start+offset, "PTS-STARTPTS"
	if c.Frames > 1 {
		// Earlier pictures move into the first frame, where fps keeps the latest, even if the file has no more.
		shift = fmt.Sprintf("'max(1,PTS-(%.6f)/TB)'", start-tieBreak)
	}
	timing := []string{"settb=AVTB", "setpts=" + shift, fmt.Sprintf("fps=fps=%d/%d:start_time=0:eof_action=pass", out.Rate.Num, out.Rate.Den)}
	bound, crop := "min", "null"
	if out.Fill {
		bound, crop = "max", fmt.Sprintf("crop=%d:%d", out.Width, out.Height)
	}
	size := fmt.Sprintf("'max(2,round(%s(%d,%d*dar)/2)*2)':'max(2,round(%[1]s(%[3]d,%[2]d/dar)/2)*2)'", bound, out.Width, out.Height)
	r, picture := Range{YUV: c.isPlainBT709()}, c.displayFilters(size)
	if r.YUV {
		picture = c.yuvFilters(size)
	}
	filters := slices.Concat(timing, picture)
	if c.Variable && c.Rate.Float() < 0.8*out.Rate.Float() { // Convert each picture once, however often it is repeated.
		filters = slices.Concat(picture, timing)
	}
	r.Video = slices.Concat(c.frameFilters(), filters, []string{crop})
	r.Input, err = s.inputAt(ctx, user, c, start)
	return r, err
}

var opaque8BitYUV = regexp.MustCompile(`^yuvj?4(20|22|44)p$`)

// isPlainBT709 reports whether the clip's colours need no conversion for a BT.709 video.
func (c *clip) isPlainBT709() bool {
	bt709 := c.Colour.Matrix == 1 || c.Colour.Matrix == 0 && c.stream.Matrix == "bt709"
	return c.Kind == mediafile.KindVideo && bt709 && !c.UntaggedBT601 && !c.Alpha && !c.stream.ToneMap().Needed() && opaque8BitYUV.MatchString(c.stream.Pixels)
}

// yuvFilters are displayFilters without the conversion to RGB. Frames that already fit pass through unchanged.
func (c *clip) yuvFilters(size string) []string {
	levels := "tv"
	if c.Colour.FullRange || c.stream.Range == "pc" {
		levels = "pc"
	}
	scale := fmt.Sprintf("scale=%s:flags=bicubic+accurate_rnd:in_range=%s:out_range=tv", size, levels)
	return append(c.uprightFilters(), scale, "format=yuv420p", "setsar=1", "sidedata=mode=delete")
}
