package frames

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/picture"
)

// Last is the frame number that stands for a clip's last frame.
const Last = -1

// clip is a stored file with everything that is needed to find a frame in it.
type clip struct {
	mediafile.Description
	probed clipinfo.Report
	stream mediafile.Stream // its video
	input  ffmpeg.Input
}

func (s *Service) inspect(ctx context.Context, user cluster.User, f files.File) (*clip, error) {
	d, err := s.Media.Describe(ctx, f)
	if err != nil {
		return nil, err
	}
	c := &clip{Description: d, input: clipinfo.InputOf(f, &d)}
	animatedWebP := d.Kind == mediafile.KindAnimation && d.Format == "webp"
	switch {
	case d.Kind == mediafile.KindAudio:
		return nil, cluster.Errorf(cluster.Invalid, "This file has only audio, so it has no frames.")
	case d.NeedsConversion():
		return s.convertedStill(user, f, c), nil
	case (animatedWebP || d.IsHEIF()) && f.Proxies.Proxy != "": // ffmpeg can't read these
		return s.inspect(ctx, user, files.File{Ref: f.Proxies.Proxy})
	case d.IsHEIF():
		return nil, cluster.Errorf(cluster.Invalid, "The server can't read this AVIF or HEIC image, which may be too large, HDR or animated. Upload a PNG or JPEG instead.")
	case animatedWebP:
		return nil, cluster.Errorf(cluster.Invalid, "Frames can't be extracted from an animated WebP. In ComfyUI, save the shot with the Save Video node instead.")
	}
	if c.probed, err = s.Media.Prober().Probe(ctx, user, c.input, d.Kind); err != nil {
		return nil, err
	}
	c.stream = c.probed.Video
	if c.Width == 0 { // AVI, MXF and some image formats
		c.Width, c.Height, c.PixelAspect = c.stream.Width, c.stream.Height, c.stream.PixelAspect()
	}
	if c.stream.Matrix == "" && c.Height >= 720 && c.Kind == mediafile.KindVideo { // BT.709, as in its proxy
		c.Colour.Matrix = cmp.Or(c.Colour.Matrix, 1)
	}
	if c.Frames == 0 && !ffmpeg.IsImage(c.input.Ext) {
		c.Rate, c.Seconds = c.stream.Rate(), c.probed.Seconds
		c.Frames = int64(math.Round(c.Seconds * c.Rate.Float()))
	}
	if width, height := c.DisplaySize(); int64(width)*int64(height) > picture.MaxPixels {
		return nil, cluster.Errorf(cluster.TooLarge, "This file's frames are too large to extract (%d × %d).", width, height)
	}
	return c, nil
}

// extract returns the image that the player shows for a frame number: the last one that starts
// before the middle of that frame, counted from the first picture at the clip's average rate.
func (s *Service) extract(ctx context.Context, user cluster.User, c *clip, frame int64, area *crop) ([]byte, error) {
	filters := c.frameFilters()
	at := c.probed.Start + c.Seconds
	if c.Frames > 1 {
		if frame != Last {
			at = c.probed.Start + (float64(frame)+0.5)/c.Rate.Float()
			filters = append(filters, "settb=AVTB", fmt.Sprintf("trim=end_frame=1:end=%.6f", at))
		}
		// This squeezes the frames into one interval, of which fps keeps only the last.
		filters = append(filters, "settb=AVTB", "setpts=N+1", "fps=fps=1:eof_action=pass")
	}
	size := "iw:ih"
	if c.PixelAspect.Den > 0 {
		width, height := c.DisplaySize()
		size = fmt.Sprintf("%d:%d", width, height)
	}
	in, err := s.inputAt(ctx, user, c, at)
	if err != nil {
		return nil, err
	}
	return s.Runner.Still(ctx, user, in, strings.Join(slices.Concat(filters, c.displayFilters(size), area.filters()), ","))
}

// Poster returns a file's first frame as a PNG whose longer side has the given length.
func (s *Service) Poster(ctx context.Context, user cluster.User, f files.File, side int) ([]byte, error) {
	c, err := s.inspect(ctx, user, f)
	if err != nil {
		return nil, err
	}
	in, err := s.inputAt(ctx, user, c, c.probed.Start)
	if err != nil {
		return nil, err
	}
	size := fmt.Sprintf("'max(1,%d*min(1,dar))':'max(1,%[1]d/max(1,dar))'", side)
	return s.Runner.Still(ctx, user, in, strings.Join(slices.Concat(c.frameFilters(), c.displayFilters(size), []string{"format=rgb24"}), ","))
}

// frameFilters give progressive frames with reliable timestamps. They need every decoded frame, so they come first.
func (c *clip) frameFilters() (filters []string) {
	if c.Format == "mxf" && c.stream.Codec == "h264" && c.Frames > 1 { // Its index may time frames in decoding order.
		filters = append(filters, "settb=AVTB", fmt.Sprintf("setpts=STARTPTS+N*%d/%d/TB", c.Rate.Den, c.Rate.Num))
	}
	if c.probed.Interlaced {
		filters = append(filters, mediafile.Deinterlace)
	}
	return filters
}

// uprightFilters label a decoded frame's colours, and apply any rotation that ffmpeg doesn't.
func (c *clip) uprightFilters() []string {
	filters := []string{c.ColourFilter()}
	if c.Format == "matroska" {
		filters = append(filters, slices.Repeat([]string{"transpose=clock"}, c.Rotation/90)...)
	}
	return filters
}

// displayFilters turn a decoded frame into upright 8-bit RGB with square pixels. size is the scale filter's.
func (c *clip) displayFilters(size string) []string {
	return append(c.uprightFilters(),
		"scale="+size+":flags=bicubic+accurate_rnd+full_chroma_int",
		cmp.Or(c.stream.ToneMap().Filters(), "null"),
		"format=rgb24|rgba", "setsar=1",
		// ComfyUI ignores a PNG's colour tags, so browsers must not see any either.
		"setparams=color_primaries=unknown:color_trc=unknown", "sidedata=mode=delete")
}
