package vhs_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"image/color"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/vhs"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func withFFmpeg(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t, func(blobs blob.Store) vhs.Converter { return ffmpeg.New(blobs) })
	if _, err := ffmpeg.New(f.blobs).Probe(t.Context(), "ann", ffmpeg.Input{Ext: ".mp4"}, "format"); errors.Is(err, ffmpeg.ErrUnavailable) {
		t.Skip(err)
	}
	return f
}

func runFFmpeg(t *testing.T, input []byte, args ...string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "ffmpeg", append([]string{"-v", "error"}, args...)...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("ffmpeg %q: %v", args, err)
	}
	return out
}

// numbered is two seconds of video in which the brightness of a frame gives its number.
const numbered = "color=s=128x64:r=12:d=2,format=gray,geq=lum=N*10"

// storeGenerated stores what ffmpeg writes to a file name or frame pattern as inputs of ann.
func (f *fixture) storeGenerated(name string, args ...string) {
	f.t.Helper()
	dir := f.t.TempDir()
	runFFmpeg(f.t, nil, append(args, filepath.Join(dir, filepath.Base(name)))...)
	entries, err := os.ReadDir(dir)
	if err != nil {
		f.t.Fatal(err)
	}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			f.t.Fatal(err)
		}
		f.store("ann", filepath.Join("input", filepath.Dir(name), entry.Name()), content)
	}
}

func TestPreviewShowsTheSelectedFrames(t *testing.T) {
	f := withFFmpeg(t)
	f.storeGenerated("clip.mov", "-f", "lavfi", "-i", numbered, "-f", "lavfi", "-i", "sine=d=2", "-c:v", "prores")
	f.storeGenerated("png/f.%03d.png", "-f", "lavfi", "-i", numbered, "-frames:v", "5")
	f.storeGenerated("tiff/f.%03d.tiff", "-f", "lavfi", "-i", numbered, "-frames:v", "3")
	for query, want := range map[string][]int{
		"filename=clip.mov&skip_first_frames=5&select_every_nth=3&frame_load_cap=4": {5, 8, 11, 14},
		"filename=clip.mov&start_time=1.75&force_size=64x64":                        {21, 22, 23},
		"filename=png&format=folder&skip_first_images=1":                            {1, 2, 3, 4},
		"filename=tiff/f.%2503d.tiff":                                               {0, 1, 2},
	} {
		preview := f.get("ann", "/viewvideo?type=input&"+query)
		if !strings.HasPrefix(preview, "\x1a\x45\xdf\xa3") {
			t.Fatalf("%s: not WebM: %.20q", query, preview)
		}
		var got []int
		for _, brightness := range runFFmpeg(t, []byte(preview), "-i", "-", "-fps_mode", "passthrough", "-s", "1x1", "-pix_fmt", "gray", "-f", "rawvideo", "-") {
			got = append(got, (int(brightness)+5)/10)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got frames %v, want %v", query, got, want)
		}
	}
}

func TestPreviewOfEXRFramesIsInSRGB(t *testing.T) {
	f := withFFmpeg(t)
	f.store("ann", "input/exr/f.001.exr", mediatest.EXR(t, mediatest.Orange, "half"))
	preview := f.get("ann", "/viewvideo?type=input&filename=exr&format=folder")
	rgb := runFFmpeg(t, []byte(preview), "-i", "-", "-sws_flags", "accurate_rnd+full_chroma_int", "-pix_fmt", "rgb24", "-f", "rawvideo", "-")
	if got := (color.RGBA{R: rgb[0], G: rgb[1], B: rgb[2]}); mediatest.Distance(got, mediatest.Orange) > 3 {
		t.Errorf("got %v, want %v", got, mediatest.Orange)
	}
}

func TestAudioPreviewIsTrimmed(t *testing.T) {
	f := withFFmpeg(t)
	f.storeGenerated("voice.wav", "-f", "lavfi", "-i", "sine=d=3")
	for query, want := range map[string]int{"": 30, "&start_time=1": 20, "&start_time=1&duration=0.5": 5} {
		preview := f.get("ann", "/viewaudio?type=path&filename=input/voice.wav"+query)
		samples := runFFmpeg(t, []byte(preview), "-i", "-", "-ac", "1", "-ar", "8000", "-f", "u8", "-")
		if tenths := (len(samples) + 400) / 800; tenths != want {
			t.Errorf("%q: got %d tenths of a second, want %d", query, tenths, want)
		}
	}
}

func TestAudioOfASilentVideoStartsNoFFmpeg(t *testing.T) {
	withFFmpeg(t)
	f := newFixture(t, func(blob.Store) vhs.Converter {
		return fakeConverter(func(context.Context, ffmpeg.Input, []string) ([]byte, error) { return []byte("encoded"), nil })
	})
	for _, ext := range []string{".mp4", ".webm"} {
		f.storeGenerated("silent"+ext, "-f", "lavfi", "-i", numbered)
		f.storeGenerated("voiced"+ext, "-f", "lavfi", "-i", numbered, "-f", "lavfi", "-i", "sine=d=2")
		for name, want := range map[string]bool{"silent": false, "voiced": true} {
			if got := f.get("ann", "/viewaudio?type=path&start_time=1&filename=input/"+name+ext) == "encoded"; got != want {
				t.Errorf("%s%s: encoded is %t, want %t", name, ext, got, want)
			}
		}
	}
}

func TestQueryVideoWithFFprobe(t *testing.T) {
	f := withFFmpeg(t)
	f.storeGenerated("alpha.mov", "-f", "lavfi", "-i", numbered, "-c:v", "prores_ks", "-pix_fmt", "yuva444p10le")
	f.storeGenerated("clip.avi", "-f", "lavfi", "-i", numbered)
	f.storeGenerated("f.%03d.png", "-f", "lavfi", "-i", numbered, "-frames:v", "4")
	for query, want := range map[string]string{
		"alpha.mov": "{12 24 [128 64] true}", "clip.avi": "{12 24 [128 64] false}", "f.%2503d.png&frame_rate=16": "{16 4 [128 64] false}",
	} {
		var answer struct {
			Source struct {
				FPS    float64
				Frames int
				Size   []int
				Alpha  bool
			}
		}
		body := f.get("ann", "/queryvideo?type=input&filename="+query)
		if err := json.Unmarshal([]byte(body), &answer); err != nil || fmt.Sprint(answer.Source) != want {
			t.Errorf("%s: got %s, want %s", query, body, want)
		}
	}
}

func TestPlayableOrUnreadableVideoIsServedAsItIs(t *testing.T) {
	f := withFFmpeg(t)
	for name, content := range map[string][]byte{"clip.webm": sampleClip(t), "broken.mp4": []byte("ffconcat version 1.0\nfile clip.webm\n")} {
		f.store("ann", "input/"+name, content)
		if got := f.get("ann", "/viewvideo?type=input&force_size=500x?&frame_load_cap=0&filename="+name); got != string(content) {
			t.Errorf("%s was converted", name)
		}
	}
}

func TestPreviewOfHDRKeepsItsHue(t *testing.T) {
	f, sample := withFFmpeg(t), mediatest.HDRSamples()[1]
	f.store("ann", "input/hdr.mp4", sample.Clip().Bytes(t))
	sample.Check(t, "preview", []byte(f.get("ann", "/viewvideo?type=input&filename=hdr.mp4")))
}
