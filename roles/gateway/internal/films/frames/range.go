package frames

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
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

	tracks     []clipinfo.Stream
	audioStart float64 // the timestamp of the first frame's sound
}

// From returns the Range that starts at frame first, counted at rate, and fits into width by height.
func (s *Service) From(ctx context.Context, user cluster.User, f files.File, first int64, rate mediafile.Fraction, width, height int) (Range, error) {
	c, err := s.inspect(ctx, user, f)
	if err != nil {
		return Range{}, err
	}
	offset := float64(first) / rate.Float()
	start, shift := c.probed.Start+offset, "PTS-STARTPTS"
	if c.Frames > 1 {
		shift = fmt.Sprintf("PTS-(%.6f)/TB", start)
	}
	r := Range{YUV: c.isPlainBT709(), tracks: c.probed.Audio, audioStart: c.probed.AudioStart + offset}
	size := fmt.Sprintf("'max(2,round(min(%d,%d*dar)/2)*2)':'max(2,round(min(%[2]d,%[1]d/dar)/2)*2)'", width, height)
	timing := []string{"settb=AVTB", "setpts=" + shift, fmt.Sprintf("fps=fps=%d/%d:start_time=0:eof_action=pass", rate.Num, rate.Den)}
	picture := c.displayFilters(size)
	if r.YUV {
		picture = c.yuvFilters(size)
	}
	r.Video = slices.Concat(c.frameFilters(), timing, picture)
	r.Input, err = s.inputAt(ctx, user, c, start)
	return r, err
}

var opaque8BitYUV = regexp.MustCompile(`^yuvj?4(20|22|44)p$`)

// isPlainBT709 reports whether the clip's colours need no conversion for a BT.709 video.
func (c *clip) isPlainBT709() bool {
	bt709 := c.Colour.Matrix == 1 || c.Colour.Matrix == 0 && c.stream.Matrix == "bt709"
	return c.Kind == mediafile.KindVideo && bt709 && !c.UntaggedBT601 && !c.Alpha && c.toneMap() == "" && opaque8BitYUV.MatchString(c.stream.Pixels)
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
