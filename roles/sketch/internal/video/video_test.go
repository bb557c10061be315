package video_test

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/sketch/internal/video"
)

// movingBar is a clip whose size is not a multiple of the macroblock size. The bar moves every 20 frames.
func movingBar() video.Clip {
	return video.Clip{Width: 50, Height: 34, Frames: 48, FPS: 24, Frame: func(i int) *image.NRGBA {
		frame := image.NewNRGBA(image.Rect(0, 0, 50, 34))
		draw.Draw(frame, frame.Rect, image.NewUniform(color.NRGBA{200, 30, 90, 255}), image.Point{}, draw.Src)
		draw.Draw(frame, image.Rect(i/20*10, 6, i/20*10+20, 34), image.Black, image.Point{}, draw.Src)
		return frame
	}}
}

// inspect runs ffmpeg or ffprobe on the encoded clip and fails on any warning.
func inspect(t *testing.T, clip video.Clip, program string, args ...string) []byte {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("%s is not installed", program)
	}
	encoded, err := video.Encode(clip)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "clip.mp4")
	if err := os.WriteFile(path, encoded, 0o600); err != nil {
		t.Fatal(err)
	}
	var warnings bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, append([]string{"-v", "warning", "-i", path}, args...)...)
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("%s: %v: %s", program, err, &warnings)
	}
	return out
}

func TestFramesDecodeToTheirPixels(t *testing.T) {
	clip := movingBar()
	got := inspect(t, clip, "ffmpeg", "-f", "rawvideo", "-pix_fmt", "rgba", "-sws_flags", "neighbor+accurate_rnd+full_chroma_int", "-")
	var want []byte
	for i := range clip.Frames {
		want = append(want, clip.Frame(i).Pix...)
	}
	if len(got) != len(want) {
		t.Fatalf("decoded %d bytes, want %d", len(got), len(want))
	}
	for i := range want {
		if diff := int(got[i]) - int(want[i]); diff < -3 || diff > 3 {
			t.Fatalf("byte %d is %d, want %d", i, got[i], want[i])
		}
	}
}

func TestAudioIsSilentAndTrimmedToTheVideo(t *testing.T) {
	for _, audio := range []video.Silence{{Seconds: 60, SampleRate: 44100, Channels: 2}, {Seconds: 1, SampleRate: 96000, Channels: 1}} {
		clip := movingBar()
		clip.Audio = &audio
		got := inspect(t, clip, "ffmpeg", "-f", "s16le", "-")
		want := int(min(audio.Seconds, 2)) * audio.SampleRate / 1024 * 1024 * audio.Channels * 2
		if !bytes.Equal(got, make([]byte, want)) {
			t.Errorf("%+v: decoded %d bytes, want %d bytes of silence", audio, len(got), want)
		}
	}
}

func TestContainerHasFrameRateAndTags(t *testing.T) {
	clip := movingBar()
	clip.FPS = 23.976
	clip.Tags = []video.Tag{{Key: "prompt", Value: []byte("{}")}, {Key: "workflow", Value: []byte("[1]")}}
	got := string(inspect(t, clip, "ffprobe", "-show_streams", "-show_format"))
	for _, want := range []string{"codec_name=h264", "avg_frame_rate=2997/125", "nb_frames=48", "duration=2.002", "TAG:prompt={}", "TAG:workflow=[1]"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in:\n%s", want, got)
		}
	}
}

func TestInvalidClipsAreRejected(t *testing.T) {
	for want, change := range map[string]func(*video.Clip){
		"even width":  func(c *video.Clip) { c.Width = 49 },
		"one frame":   func(c *video.Clip) { c.Frames = 0 },
		"frame rate":  func(c *video.Clip) { c.FPS = 0 },
		"sample rate": func(c *video.Clip) { c.Audio = &video.Silence{Seconds: 1, SampleRate: 1234, Channels: 1} },
		"channels":    func(c *video.Clip) { c.Audio = &video.Silence{Seconds: 1, SampleRate: 48000, Channels: 6} },
	} {
		clip := movingBar()
		change(&clip)
		if _, err := video.Encode(clip); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %q", err, want)
		}
	}
}
