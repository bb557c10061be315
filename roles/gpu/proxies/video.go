package proxies

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// videoInfo holds ffprobe's report on a video and on its own build.
type videoInfo struct {
	Streams []struct {
		Codec     string `json:"codec_name"`
		Pixels    string `json:"pix_fmt"`
		Transfer  string `json:"color_transfer"`
		Primaries string `json:"color_primaries"`
		TimeBase  string `json:"time_base"`
		Aspect    string `json:"sample_aspect_ratio"`

		Width, Height int
	}
	Format struct {
		Seconds float64 `json:"duration,string"`
	}
	Libraries []library `json:"library_versions"`
}

type library struct {
	Name  string
	Major int
}

func (b *bench) film(ctx context.Context, of files.NewOutput) (made files.Proxies, err error) {
	const entries = "stream=codec_name,pix_fmt,color_transfer,color_primaries,time_base,width,height,sample_aspect_ratio:format=duration:library_version=name,major"
	var info videoInfo
	said, err := b.run(ctx, "ffprobe", "-v", "quiet", "-select_streams", "v:0", "-show_entries", entries, "-of", "json")
	if err != nil || json.Unmarshal(said, &info) != nil || len(info.Streams) == 0 {
		return made, cmp.Or(err, errors.New("the file has no video stream"))
	}
	s := info.Streams[0]
	toSDR := toneMap(s.Transfer, s.Primaries)
	plays := slices.Contains([]string{"h264", "vp8", "vp9"}, s.Codec) && s.Pixels == "yuv420p" && (b.format == "mov" || b.format == "matroska")
	needsProxy := !plays || of.Size > heavy
	d := b.describe(ctx, of.Ref)
	if d.Frames == 0 { // AVI and MXF
		d.Width, d.Height = s.Width, s.Height
		_, _ = fmt.Sscanf(s.Aspect, "%d:%d", &d.PixelAspect.Num, &d.PixelAspect.Den) // if unknown, pixels are square
	}
	if decoder := alphaDecoders[s.Codec]; d.Alpha && decoder != "" && !needsProxy { // a proxy plays without alpha
		withAlpha := *b
		withAlpha.decoder = decoder
		made.Poster, _ = withAlpha.still(ctx, "format=gbrap,premultiply=inplace=1,"+posterScale(&d)+",format=rgb24") // ffmpeg may lack libvpx
	}
	if made.Poster == "" {
		// Converting through RGB gives the poster JPEG's colour matrix, whichever the video has.
		if made.Poster, err = b.still(ctx, posterScale(&d)+","+cmp.Or(toSDR, "format=rgb24")); err != nil {
			return made, err
		}
	}
	made.Millis = max(1, int64(min(info.Format.Seconds, 1e6)*1000))
	if !needsProxy {
		return made, nil
	}
	picture := []string{"-vf", fit(proxySide)}
	if toSDR != "" {
		picture = []string{
			"-vf", fit(proxySide) + "," + toSDR + ",scale=out_color_matrix=bt709:out_range=tv",
			"-colorspace", "bt709", "-color_primaries", "bt709", "-color_trc", "bt709",
		}
	}
	// A key frame every twelve frames makes stepping quick.
	encoding := []string{"-c:v", "libx264", "-preset", "veryfast", "-crf", "20", "-g", "12", "-pix_fmt", "yuv420p", "-c:a", "aac", "-ac", "2", "-movflags", "+faststart", "-f", "mp4"}
	made.Proxy, err = b.write(ctx, slices.Concat([]string{"-map", "0:v:0", "-map", "0:a:0?"}, picture, info.keepFrames(b.format), encoding)...)
	return made, err
}

// alphaDecoders read the alpha channel of a WebM, which ffmpeg's own decoders ignore.
var alphaDecoders = map[string]string{"vp8": "libvpx", "vp9": "libvpx-vp9"}

// describe returns the zero Description on failure, because ffmpeg may still be able to read the file.
func (b *bench) describe(ctx context.Context, ref blob.Ref) (d mediafile.Description) {
	if file, err := b.blobs.Open(ctx, ref); err == nil {
		d, _ = mediafile.Describe(ctx, file, file.Size())
		_ = file.Close() // it was only read
	}
	return d
}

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
func (info videoInfo) keepFrames(format string) []string {
	option := "-vsync"
	if slices.ContainsFunc(info.Libraries, func(l library) bool { return l.Name == "libavformat" && l.Major >= 60 }) {
		option = "-fps_mode" // ffmpeg 6 and later; ffmpeg 4 does not have it
	}
	args := []string{option, "passthrough"}
	// Matroska rounds times to milliseconds, so its time base would make a constant rate uneven.
	var num, den int
	if _, err := fmt.Sscanf(info.Streams[0].TimeBase, "%d/%d", &num, &den); err == nil && num > 0 && den > 0 && format == "mov" {
		args = append(args, "-enc_time_base:v", fmt.Sprintf("%d:%d", num, den))
	}
	return args
}
