package frames

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/picture"
)

// Last is the frame number that stands for a clip's last frame.
const Last = -1

// seekMargin is how many seconds before a frame decoding starts at the latest. A frame just before
// a key frame can depend on the previous group of pictures.
const seekMargin = 1

// report holds what ffprobe adds to a file's description. Numbers that it doesn't know are absent.
type report struct {
	Streams []stream
	Format  struct {
		Start   float64 `json:"start_time,string"`
		Seconds float64 `json:"duration,string"`
	}
}

type stream struct {
	Codec     string  `json:"codec_name"`
	Matrix    string  `json:"color_space"`
	Transfer  string  `json:"color_transfer"`
	Primaries string  `json:"color_primaries"`
	Rate      string  `json:"r_frame_rate"`
	Aspect    string  `json:"sample_aspect_ratio"`
	Start     float64 `json:"start_time,string"`
	Seconds   float64 `json:"duration,string"`

	Width, Height int
}

const reportEntries = "stream=codec_name,color_space,color_transfer,color_primaries,r_frame_rate,sample_aspect_ratio,start_time,duration,width,height:format=start_time,duration"

// clip is a stored file with everything that is needed to find a frame in it.
type clip struct {
	mediafile.Description
	stream stream
	input  ffmpeg.Input
	origin float64 // the timestamp at which the player's clock reads zero, in seconds
}

func (s *Service) inspect(ctx context.Context, user cluster.User, f files.File) (*clip, error) {
	d, err := s.Media.Describe(ctx, f)
	if err != nil {
		return nil, err
	}
	c := &clip{Description: d, input: ffmpeg.Input{Files: []cluster.Ref{f.Ref}, Ext: extension(&d, f.Place.Name)}}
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
	raw, err := s.Runner.Inspect(ctx, user, c.input, reportEntries)
	if err != nil {
		return nil, err
	}
	var r report
	if err := json.Unmarshal(raw, &r); err != nil || len(r.Streams) == 0 {
		return nil, errors.Join(errors.New("the file has no video stream"), err)
	}
	c.stream = r.Streams[0]
	if f.Proxies.Proxy != "" { // Browsers keep an original's timestamps, but a proxy starts at zero.
		c.origin = r.Format.Start
	}
	if c.Width == 0 { // AVI, MXF and some image formats
		c.Width, c.Height, c.PixelAspect = c.stream.Width, c.stream.Height, parseFraction(c.stream.Aspect, ":")
	}
	if c.stream.Matrix == "" && c.Height >= 720 && c.Kind == mediafile.KindVideo { // BT.709, as in its proxy
		c.Colour.Matrix = cmp.Or(c.Colour.Matrix, 1)
	}
	if c.Frames == 0 && !ffmpeg.IsImage(c.input.Ext) {
		c.Rate, c.Seconds = parseFraction(c.stream.Rate, "/"), cmp.Or(c.stream.Seconds, r.Format.Seconds)
		c.Frames = int64(math.Round(c.Seconds * c.Rate.Float()))
	}
	if width, height := c.DisplaySize(); int64(width)*int64(height) > picture.MaxPixels {
		return nil, cluster.Errorf(cluster.TooLarge, "This file's frames are too large to extract (%d × %d).", width, height)
	}
	return c, nil
}

// extension selects ffmpeg's reader by content where that is known, as a browser does.
func extension(d *mediafile.Description, name string) string {
	switch {
	case d.Format == "":
		return strings.ToLower(path.Ext(name))
	case d.Format == "matroska":
		return ".mkv"
	case d.Format == "png" && d.Kind == mediafile.KindAnimation:
		return ".apng"
	}
	return "." + d.Format
}

// parseFraction returns the zero value unless both numbers are positive.
func parseFraction(text, separator string) (f mediafile.Fraction) {
	if _, err := fmt.Sscanf(text, "%d"+separator+"%d", &f.Num, &f.Den); err != nil || f.Num <= 0 || f.Den <= 0 {
		return mediafile.Fraction{}
	}
	return f
}

// extract returns the image that the player shows for a frame number: the last one that starts
// before the middle of that frame at the clip's average rate.
func (s *Service) extract(ctx context.Context, user cluster.User, c *clip, frame int64) ([]byte, error) {
	var filters []string
	at := c.stream.Start + c.Seconds
	if c.Frames > 1 {
		if frame != Last {
			at = c.origin + (float64(frame)+0.5)/c.Rate.Float()
			filters = append(filters, "settb=AVTB", fmt.Sprintf("trim=end_frame=1:end=%.6f", max(at, 1e-6)))
		}
		// This squeezes the frames into one interval, of which fps keeps only the last.
		filters = append(filters, "settb=AVTB", "setpts=N+1", "fps=fps=1:eof_action=pass")
	}
	size := "iw:ih"
	if c.PixelAspect.Den > 0 {
		width, height := c.DisplaySize()
		size = fmt.Sprintf("%d:%d", width, height)
	}
	return s.Runner.Still(ctx, user, c.inputAt(at), strings.Join(slices.Concat(filters, c.displayFilters(size)), ","))
}

// inputAt returns the input that keeps the file's timestamps and starts somewhat before a time in seconds.
func (c *clip) inputAt(at float64) ffmpeg.Input {
	in := c.input
	in.Options = []string{"-copyts"}
	if from := at - seekMargin; c.Frames > 1 && c.Kind != mediafile.KindAnimation && from > c.stream.Start {
		in.Options = append(in.Options, "-noaccurate_seek", "-seek_timestamp", "1", "-ss", fmt.Sprintf("%.6f", from))
	}
	if c.Format == "matroska" {
		in.Options = append(in.Options, "-noautorotate") // only newer versions of ffmpeg would rotate it
		if decoder := alphaDecoders[c.stream.Codec]; c.Alpha && decoder != "" {
			in.Options = append(in.Options, "-c:v", decoder)
		}
	}
	return in
}

// alphaDecoders read the alpha channel of a WebM, which ffmpeg's own decoders ignore.
var alphaDecoders = map[string]string{"vp8": "libvpx", "vp9": "libvpx-vp9"}

// displayFilters turn a decoded frame into upright 8-bit RGB with square pixels. size is the scale filter's.
func (c *clip) displayFilters(size string) []string {
	filters := []string{c.ColourFilter()}
	if c.Format == "matroska" {
		filters = append(filters, slices.Repeat([]string{"transpose=clock"}, c.Rotation/90)...)
	}
	return append(filters,
		"scale="+size+":flags=bicubic+accurate_rnd+full_chroma_int",
		cmp.Or(mediafile.ToneMap(c.stream.Transfer, c.stream.Primaries), "null"),
		"format=rgb24|rgba", "setsar=1",
		// ComfyUI ignores a PNG's colour tags, so browsers must not see any either.
		"setparams=color_primaries=unknown:color_trc=unknown", "sidedata=mode=delete")
}
