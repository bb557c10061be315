// Package mediatest makes videos whose frames show their own numbers, and reads those numbers back
// from a file or a screenshot. Only tests import it. It needs ffmpeg.
//
// From the top, a frame has a magenta band, a band with the number's 16 bits in black and white,
// a band with the bits inverted, and a known colour that fills the remaining five eighths.
package mediatest

import (
	"bytes"
	"cmp"
	"fmt"
	"image/color"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

const (
	bits  = 16
	bands = 8
)

// Orange is the default colour. Decoding it with the wrong matrix changes its red by about 10.
var Orange = color.RGBA{R: 210, G: 110, B: 40, A: 255}

// Clip describes a video. The zero value is one second of untagged BT.601 H.264 with B-frames in an
// MP4 file.
type Clip struct {
	Rate          string     // such as "16" or "24000/1001"; default "24"
	Frames        int        // default 24
	First         int        // the number shown on the first frame, to tell clips apart; numbers stay below 65536
	Width, Height int        // default 320 by 192
	Colour        color.RGBA // default Orange
	BT709         bool       // encode with the BT.709 matrix, and tag the file
	ComfyUI       bool       // add Save Video's metadata, without which an untagged clip of 720 lines or more is taken for BT.709
	AudioSeconds  float64    // length of a 440 Hz tone; 0 means no audio
	Filter        string     // further video filters, such as "setpts=..."
	Args          []string   // further output options, which override the defaults
	Ext           string     // default ".mp4"
}

// Bytes encodes the clip.
func (c Clip) Bytes(t testing.TB) []byte {
	t.Helper()
	data, err := os.ReadFile(c.File(t))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// File encodes the clip into a temporary folder and returns its path.
func (c Clip) File(t testing.TB) string {
	t.Helper()
	var raw []byte
	for i := range cmp.Or(c.Frames, 24) {
		raw = appendFrame(raw, c.First+i, cmp.Or(c.Colour, Orange))
	}
	args := []string{"-f", "rawvideo", "-pix_fmt", "rgb24", "-s", fmt.Sprintf("%dx%d", bits, bands), "-framerate", cmp.Or(c.Rate, "24"), "-i", "-"}
	if c.AudioSeconds > 0 {
		args = append(args, "-f", "lavfi", "-i", fmt.Sprintf("sine=frequency=440:sample_rate=48000:duration=%g", c.AudioSeconds))
	}
	matrix := "bt601"
	if c.BT709 {
		matrix = "bt709"
		args = append(args, "-colorspace", "bt709", "-color_primaries", "bt709", "-color_trc", "bt709", "-color_range", "tv")
	}

	filter := fmt.Sprintf("scale=flags=accurate_rnd+full_chroma_inp:out_color_matrix=%s:out_range=tv,format=yuv444p,scale=%d:%d:flags=neighbor,format=yuv420p,setsar=1",
		matrix, cmp.Or(c.Width, 320), cmp.Or(c.Height, 192))
	if c.BT709 { // newer versions of ffmpeg take the tags from the frames
		filter += ",setparams=color_primaries=bt709:color_trc=bt709"
	} else {
		filter += ",setparams=colorspace=unknown:range=unknown"
	}
	if c.ComfyUI {
		args = append(args, "-movflags", "use_metadata_tags", "-metadata", `prompt={"1": {"class_type": "CreateVideo"}}`)
	}
	if c.Filter != "" {
		filter += "," + c.Filter
	}
	args = append(args, "-vf", filter, "-threads", "1")
	if c.Ext != ".webm" && !slices.Contains(c.Args, "-c:v") {
		args = append(args, "-c:v", "libx264", "-preset", "superfast", "-crf", "18", "-x264-params", "b-adapt=0:scenecut=0")
	}
	path := filepath.Join(t.TempDir(), "clip"+cmp.Or(c.Ext, ".mp4"))
	FFmpeg(t, raw, slices.Concat(args, c.Args, []string{path})...)
	return path
}

// appendFrame appends a frame of one RGB pixel per bit and band.
func appendFrame(raw []byte, number int, fill color.RGBA) []byte {
	raw = append(raw, bytes.Repeat([]byte{255, 0, 255}, bits)...)
	for _, value := range []int{number, ^number} {
		for bit := bits - 1; bit >= 0; bit-- {
			level := byte(value>>bit&1) * 255
			raw = append(raw, level, level, level)
		}
	}
	return append(raw, bytes.Repeat([]byte{fill.R, fill.G, fill.B}, bits*(bands-3))...)
}

// FFmpeg runs ffmpeg and returns its standard output. It skips the test if ffmpeg is not installed.
func FFmpeg(t testing.TB, stdin []byte, args ...string) []byte {
	t.Helper()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed")
	}
	cmd := exec.CommandContext(t.Context(), "ffmpeg", append([]string{"-v", "error", "-y"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("ffmpeg %q: %v\n%s", args, err, &stderr)
	}
	return out
}
