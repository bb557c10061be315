package mediafile_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Every file in testdata/colour shows RGB 200, 60, 40. The value says whether it is untagged BT.601.
// ComfyUI 0.29 wrote them, except that 0.33 wrote "tagged" and ffmpeg moved the index of "index-first".
var colourSamples = map[string]bool{
	"save-video-704.mp4": true, "save-video-1088.mp4": true, "index-first-1088.mp4": true,
	"save-webm-vp9-704.webm": true, "save-webm-vp9-1088.webm": true, "save-webm-av1-1088.webm": true,
	"trimmed-footage-1080.mp4": false, "tagged-1088.mp4": false,
}

func withTags(t *testing.T, raw []byte, d *mediafile.Description) []byte {
	t.Helper()
	view, err := mediafile.WithColourTags(t.Context(), bytes.NewReader(raw), int64(len(raw)), d)
	if err != nil {
		t.Fatal(err)
	}
	out, err := io.ReadAll(io.NewSectionReader(view, 0, view.Size()))
	if err != nil || int64(len(out)) != view.Size() {
		t.Fatalf("read %d of %d bytes: %v", len(out), view.Size(), err)
	}
	return out
}

func TestOnlyComfyUIsUntaggedVideoGetsTags(t *testing.T) {
	for name, untagged := range colourSamples {
		raw := load(t, "testdata/colour/"+name)
		want, err := read(raw)
		if err != nil || want.UntaggedBT601 != untagged {
			t.Fatalf("%s: %+v, %v", name, want, err)
		}
		out := withTags(t, raw, &want)
		view, _ := mediafile.WithColourTags(t.Context(), bytes.NewReader(raw), int64(len(raw)), &want) // as above
		if err := iotest.TestReader(view, out); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if untagged {
			want.UntaggedBT601, want.Colour = false, mediafile.Colour{Primaries: 1, Transfer: 13, Matrix: 6}
		} else if !bytes.Equal(out, raw) {
			t.Errorf("%s was changed", name)
		}
		if got, err := read(out); err != nil || got != want {
			t.Errorf("%s:\n got %+v, %v\nwant %+v", name, got, err, want)
		}
	}
}

func TestFFmpegSeesTheSameSamplesAndTheRightColour(t *testing.T) {
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed")
	}
	ffmpeg := func(path string, args ...string) []byte {
		out, err := exec.CommandContext(t.Context(), "ffmpeg", slices.Concat([]string{"-v", "warning", "-i", path}, args, []string{"-"})...).Output()
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		return out
	}
	for name := range colourSamples {
		original, tagged := "testdata/colour/"+name, filepath.Join(t.TempDir(), name)
		raw := load(t, original)
		d, _ := read(raw) // checked by the test above
		if err := os.WriteFile(tagged, withTags(t, raw, &d), 0o600); err != nil {
			t.Fatal(err)
		}
		if packets := []string{"-c", "copy", "-f", "framemd5"}; !bytes.Equal(ffmpeg(original, packets...), ffmpeg(tagged, packets...)) {
			t.Errorf("%s has other packets", name)
		}
		got := ffmpeg(original, "-frames:v", "1", "-vf", d.ColourFilter()+",format=rgb24,crop=1:1", "-f", "rawvideo")
		for i, want := range []byte{200, 60, 40} {
			if got[i] < want-3 || got[i] > want+3 {
				t.Errorf("%s shows %v", name, got)
			}
		}
	}
}

func TestTaggingCorruptFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(54, 2))
	for _, name := range []string{"save-video-704.mp4", "index-first-1088.mp4", "save-webm-av1-1088.webm"} {
		whole := load(t, "testdata/colour/"+name)
		d, _ := read(whole) // checked above
		for range 3000 {
			raw := slices.Clone(whole[:len(whole)-random.IntN(2)*random.IntN(len(whole))])
			for range random.IntN(4) {
				raw[random.IntN(len(raw))] = []byte{0, 1, 0xff, byte(random.Uint32())}[random.IntN(4)]
			}
			if growth := len(withTags(t, raw, &d)) - len(raw); growth != 0 && growth != 19 {
				t.Fatalf("%s grew by %d bytes", name, growth)
			}
		}
	}
}
