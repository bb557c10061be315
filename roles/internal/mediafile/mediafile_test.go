package mediafile_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// known holds the values that ffmpeg was asked to write into each file of 32×16 pixels.
var known = map[string]string{
	"drop-frame.mov":  "video mp4 avc1, 12 frames at 30000/1001, 01:09:59;28, colour {1 1 1 false}",
	"drop-frame.mkv":  "video matroska V_MPEG4/ISO/AVC, 12 frames at 60000/1001, 00:11:00;04, shown 64×16, colour {9 16 9 false}",
	"timecode.mp4":    "video mp4 avc1, 10 frames at 25/1, 18:45:23:10, colour {0 0 6 true}",
	"long-audio.mp4":  "video mp4 avc1, 12 frames at 24/1, mp4a 2×48000 for 1.0 s",
	"long-audio.webm": "video matroska V_VP8, 8 frames at 16/1, A_OPUS 1×48000 for 1.0 s",
	"anamorphic.mp4":  "video mp4 avc1, 6 frames at 24000/1001, shown 43×16",
	"rotated.mp4":     "video mp4 avc1, 6 frames at 24000/1001, shown 16×43",
	"alpha.webm":      "video matroska V_VP9, 3 frames at 24/1, alpha",
	"alpha.mov":       "video mp4 ap4h, 2 frames at 50/1, alpha",
	"animated.webp":   "animation webp, 4 frames at 8/1, alpha", // libwebp makes unchanged pixels transparent
	"animated.png":    "animation png, 4 frames at 8/1",
	"animated.gif":    "animation gif, 3 frames at 10/1",
	"still.png":       "image png, alpha",
	"still.webp":      "image webp",
	"lossless.webp":   "image webp, alpha",
	"still.jpg":       "image jpeg",
	"audio.m4a":       "audio mp4, shown 0×0, mp4a 2×44100 for 0.2 s",
}

func summary(d *mediafile.Description) string {
	out := strings.TrimSpace(fmt.Sprint(d.Kind, " ", d.Format, " ", d.Codec))
	add := func(present bool, format string, args ...any) {
		if present {
			out += ", " + fmt.Sprintf(format, args...)
		}
	}
	width, height := d.DisplaySize()
	add(d.Frames > 0, "%d frames at %d/%d", d.Frames, d.Rate.Num, d.Rate.Den)
	add(d.Variable, "variable")
	add(d.Timecode.Base > 0, "%s", d.Timecode)
	add(width != 32 || height != 16, "shown %d×%d", width, height)
	add(d.Colour != mediafile.Colour{}, "colour %v", d.Colour)
	add(d.Alpha, "alpha")
	add(d.Audio.Channels > 0, "%s %d×%d for %.1f s", d.Audio.Codec, d.Audio.Channels, d.Audio.SampleRate, d.Audio.Seconds)
	return out
}

func TestKnownValues(t *testing.T) {
	for name, want := range known {
		d, err := read(load(t, filepath.Join("testdata", name)))
		if got := summary(&d); err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
		}
	}
}

type probedStream struct {
	Type          string `json:"codec_type"`
	Codec         string `json:"codec_name"`
	Frames        int64  `json:"nb_read_frames,string"`
	Rate          string `json:"r_frame_rate"`
	Aspect        string `json:"sample_aspect_ratio"`
	Pixels        string `json:"pix_fmt"`
	Matrix        string `json:"color_space"`
	Primaries     string `json:"color_primaries"`
	Transfer      string `json:"color_transfer"`
	Range         string `json:"color_range"`
	SampleRate    int    `json:"sample_rate,string"`
	Width, Height int
	Channels      int
	Tags          probedTags
	SideData      []struct{ Rotation int } `json:"side_data_list"`
}

type probedTags struct {
	Timecode  string
	AlphaMode string `json:"alpha_mode"`
}

func TestVideoEqualsFFprobe(t *testing.T) {
	if _, err := exec.LookPath("ffprobe"); err != nil {
		t.Skip("ffmpeg is not installed")
	}
	codes := map[string]int{"bt709": 1, "smpte170m": 6, "bt2020": 9, "bt2020nc": 9, "smpte2084": 16}
	for _, path := range samples(t) {
		got, err := read(load(t, path))
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if got.Kind != mediafile.KindVideo {
			continue
		}
		raw, err := exec.CommandContext(t.Context(), "ffprobe", "-v", "error", "-count_frames", "-show_streams", "-show_format", "-of", "json", path).Output()
		var report struct {
			Streams []probedStream
			Format  struct{ Tags probedTags }
		}
		if err = cmp.Or(err, json.Unmarshal(raw, &report)); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		v := report.Streams[0]
		want := mediafile.Description{
			Kind: got.Kind, Format: got.Format, Codec: got.Codec, Rate: got.Rate, PeakRate: got.PeakRate, Variable: strings.Contains(path, "variable"), Seconds: got.Seconds,
			Width: v.Width, Height: v.Height, Frames: v.Frames, Timecode: got.Timecode,
			WebCodec: slices.Contains([]string{"h264", "vp8", "vp9"}, v.Codec) && slices.Contains([]string{"yuv420p", "yuvj420p"}, v.Pixels),
			Alpha:    strings.HasPrefix(v.Pixels, "yuva") || v.Tags.AlphaMode == "1",
			Colour:   mediafile.Colour{Primaries: codes[v.Primaries], Transfer: codes[v.Transfer], Matrix: codes[v.Matrix], FullRange: v.Range == "pc"},
			Audio:    mediafile.Audio{Codec: got.Audio.Codec, Seconds: got.Audio.Seconds},
		}
		// ffprobe rounds Matroska's 60000/1001 to 19001/317.
		if rate := fraction(t, v.Rate); !want.Variable && math.Abs(rate.Float()-got.Rate.Float()) > 1e-5 {
			want.Rate = rate
		}
		if v.Aspect != "" && v.Aspect != "1:1" {
			want.PixelAspect = fraction(t, v.Aspect)
		}
		for _, side := range v.SideData {
			want.Rotation = (360 - side.Rotation) % 360 // ffprobe counts anticlockwise
		}
		if a := report.Streams[len(report.Streams)-1]; a.Type == "audio" {
			want.Audio.Channels, want.Audio.SampleRate = a.Channels, a.SampleRate
			want.AudioTracks = 1
		}
		timecode := cmp.Or(v.Tags.Timecode, report.Format.Tags.Timecode)
		if got != want || got.Timecode.String() != timecode || math.Abs(got.Seconds*want.Rate.Float()-float64(v.Frames)) > 1e-6 {
			t.Errorf("%s:\n got %+v\nwant %+v from %s", path, got, want, timecode)
		}
	}
}

func fraction(t *testing.T, text string) (f mediafile.Fraction) {
	t.Helper()
	if _, err := fmt.Sscanf(strings.Replace(text, ":", "/", 1), "%d/%d", &f.Num, &f.Den); err != nil {
		t.Fatal(err)
	}
	return f
}
