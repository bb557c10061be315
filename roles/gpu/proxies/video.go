package proxies

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster/files"
)

// videoInfo holds ffprobe's report on a video and on its own build.
type videoInfo struct {
	Streams []struct {
		Codec     string `json:"codec_name"`
		Pixels    string `json:"pix_fmt"`
		Transfer  string `json:"color_transfer"`
		Primaries string `json:"color_primaries"`
		TimeBase  string `json:"time_base"`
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

func (b *bench) film(ctx context.Context, size int64) (made files.Proxies, err error) {
	const entries = "stream=codec_name,pix_fmt,color_transfer,color_primaries,time_base:format=duration:library_version=name,major"
	var info videoInfo
	said, err := b.run(ctx, "ffprobe", "-v", "quiet", "-select_streams", "v:0", "-show_entries", entries, "-of", "json")
	if err != nil || json.Unmarshal(said, &info) != nil || len(info.Streams) == 0 {
		return made, cmp.Or(err, errors.New("the file has no video stream"))
	}
	s := info.Streams[0]
	toSDR := toneMap(s.Transfer, s.Primaries)
	// Converting through RGB gives the poster JPEG's colour matrix, whichever the video has.
	if made.Poster, err = b.still(ctx, fit(files.PosterSide)+","+cmp.Or(toSDR, "format=rgb24")); err != nil {
		return made, err
	}
	made.Millis = max(1, int64(min(info.Format.Seconds, 1e6)*1000))
	plays := slices.Contains([]string{"h264", "vp8", "vp9"}, s.Codec) && s.Pixels == "yuv420p" && (b.format == "mov" || b.format == "matroska")
	if plays && size <= heavy {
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
