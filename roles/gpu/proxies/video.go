package proxies

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// videoInfo holds ffprobe's report on its own build, and on what a description lacks: colour tags inside
// streams other than H.264, and the size and length of AVI and MXF.
type videoInfo struct {
	Streams []mediafile.Stream
	Format  struct {
		Seconds float64 `json:"duration,string"`
	}
	Libraries []library `json:"library_versions"`
}

type library struct {
	Name  string
	Major int
}

// toBT709 converts a proxy to the matrix that proxyEncoding declares.
const toBT709 = "scale=out_color_matrix=bt709:out_range=tv:flags=accurate_rnd+full_chroma_int"

// toPoster converts through RGB, which gives a poster JPEG's colour matrix whichever the video has.
const toPoster = "scale=flags=accurate_rnd+full_chroma_int,format=rgb24"

// These filters tag a proxy. ffmpeg 7.1 and later ignore the output options for primaries and transfer.
const (
	bt709Tags = "setparams=color_primaries=bt709:color_trc=bt709"
	sRGBTags  = "setparams=color_primaries=bt709:color_trc=iec61966-2-1"
)

// proxyEncoding has a key frame every twelve frames, which makes stepping quick.
var proxyEncoding = []string{
	"-c:v", "libx264", "-preset", "veryfast", "-crf", "20", "-g", "12", "-pix_fmt", "yuv420p", "-colorspace", "bt709", "-color_range", "tv",
	"-c:a", "aac", "-ac", "2", "-movflags", "+faststart", "-f", "mp4",
}

func (b *bench) film(ctx context.Context, of files.NewOutput, d *mediafile.Description) (made files.Proxies, err error) {
	const entries = mediafile.StreamEntries + ":library_version=name,major"
	var info videoInfo
	var said beginning
	err = b.run(ctx, &said, "ffprobe", "-v", "quiet", "-show_entries", entries, "-of", "json")
	err = cmp.Or(err, json.Unmarshal(said, &info))
	streams := mediafile.SelectStreams(info.Streams)
	s := &streams.Video
	if err != nil || s.Type == "" {
		return made, cmp.Or(err, errors.New("the file has no video stream"))
	}
	streams.Interlaced = streams.Interlaced || (s.Fields == "" || b.format == "avi") && b.startsInterlaced(ctx)
	needsProxy, toSDR := d.NeedsProxy(of.Name, &streams) || of.Size > heavy, s.ToneMap().Filters()
	if toSDR != "" {
		if err := b.create(s.ToneMap().TableName(), bytes.NewReader(s.ToneMap().Table())); err != nil {
			return made, err
		}
	}
	if d.Frames == 0 { // AVI and MXF
		d.Width, d.Height, d.PixelAspect, d.Seconds = s.Width, s.Height, s.PixelAspect(), info.Format.Seconds
	}
	if s.Matrix == "" && d.Height >= 720 { // as players assume
		d.Colour.Matrix = cmp.Or(d.Colour.Matrix, 1)
	}
	source := d.ColourFilter() + ","
	if streams.Interlaced {
		source = mediafile.Deinterlace + "," + source
	}
	if decoder := alphaDecoders[d.Codec]; d.Alpha && decoder != "" && !needsProxy { // a proxy plays without alpha
		withAlpha := *b
		withAlpha.options = []string{"-c:v", decoder}
		made.Poster, _ = withAlpha.poster(ctx, d, source+onBlack+","+posterScale(d)+",format=rgb24") // ffmpeg may lack libvpx
	}
	if made.Poster == "" {
		if made.Poster, err = b.poster(ctx, d, source+posterScale(d)+","+cmp.Or(toSDR, toPoster)); err != nil {
			return made, err
		}
	}
	made.Millis = millis(d.Seconds)
	if !needsProxy {
		return made, nil
	}
	filters := source + fit(proxySide) + "," + cmp.Or(toSDR, "null") + "," + toBT709
	if toSDR != "" || s.Transfer == "" {
		filters += "," + bt709Tags
	}
	options := []string{"-map", "0:v:0", "-vf", filters}
	if len(streams.Audio) > 0 {
		mix := fmt.Sprintf("%s,%s,atrim=end=%.6f[mix]", mediafile.Mix(streams.Audio, 0), mediafile.Limiter, max(info.Format.Seconds, d.Seconds))
		options = append(options, "-filter_complex", mix, "-map", "[mix]")
	}
	made.Proxy, err = b.write(ctx, slices.Concat(options, info.keepFrames(b.format, s.TimeBase), proxyEncoding)...)
	return made, err
}

// startsInterlaced decodes a frame, because some codecs flag interlacing only there. It is false if that fails.
func (b *bench) startsInterlaced(ctx context.Context) bool {
	var flags beginning
	err := b.run(ctx, &flags, "ffprobe", "-v", "quiet", "-select_streams", "v:0", "-read_intervals", "%+#4", "-show_entries", "frame=interlaced_frame", "-of", "csv=p=0")
	return err == nil && bytes.HasPrefix(flags, []byte("1"))
}

// poster shows the middle of a video, because variations of one start image all begin alike. If a
// file's length is wrong, it shows the first frame.
func (b *bench) poster(ctx context.Context, d *mediafile.Description, filters string) (blob.Ref, error) {
	middle := *b
	middle.options = append(slices.Clone(b.options), "-ss", fmt.Sprintf("%.3f", min(d.Seconds/2, maxPosterSeek)))
	if ref, err := middle.still(ctx, filters); err == nil {
		return ref, nil
	}
	return b.still(ctx, filters)
}

// maxPosterSeek bounds the decoding for a poster of a video without keyframes, in seconds.
const maxPosterSeek = 10

func millis(seconds float64) int64 { return max(1, int64(math.Round(min(seconds, 1e6)*1000))) }

// onBlack shows transparent pixels as the player's background.
const onBlack = "format=gbrap,premultiply=inplace=1"

// alphaDecoders read the alpha channel of a WebM, which ffmpeg's own decoders ignore.
var alphaDecoders = map[string]string{"V_VP8": "libvpx", "V_VP9": "libvpx-vp9"}

// posterScale returns the filter that gives a poster the video's shape. Browsers ignore a JPEG's pixel aspect.
func posterScale(d *mediafile.Description) string {
	width, height := d.DisplaySize()
	if aspect := d.PixelAspect.Float(); aspect == 0 || aspect == 1 || width <= 0 || height <= 0 {
		return fit(files.PosterSide)
	}
	longer := max(width, height, files.PosterSide)
	even := func(side int) int { return max(2, side*files.PosterSide/longer&^1) }
	return fmt.Sprintf("scale=%d:%d,setsar=1", even(width), even(height))
}

// keepFrames returns the options that keep every frame and its time, so that frame 17 of the proxy
// is frame 17 of the original. By default ffmpeg duplicates and drops frames of variable-rate video.
func (info videoInfo) keepFrames(format, timeBase string) []string {
	option := "-vsync"
	if slices.ContainsFunc(info.Libraries, func(l library) bool { return l.Name == "libavformat" && l.Major >= 60 }) {
		option = "-fps_mode" // ffmpeg 6 and later; ffmpeg 4 does not have it
	}
	args := []string{option, "passthrough"}
	// Matroska rounds times to milliseconds, so its time base would make a constant rate uneven.
	var num, den int
	if _, err := fmt.Sscanf(timeBase, "%d/%d", &num, &den); err == nil && num > 0 && den > 0 && format == "mov" {
		args = append(args, "-enc_time_base:v", fmt.Sprintf("%d:%d", num, den))
	}
	return args
}
