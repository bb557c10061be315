//go:build e2e

package gateway_test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestCameraFilesHaveTheSameFramesEverywhere(t *testing.T) {
	w := openClass(t)
	all := mediatest.CameraFiles()
	var trims []trim
	var want []int
	for n, f := range all {
		w.putUpload(f.Name, string(f.Encode(t, 1000*n, mediatest.Orange)))
		trims = append(trims, trim{w.cutSource(f.Name), int64(mediatest.FootageIn - f.Lost), int64(mediatest.FootageFrames - f.Lost)})
		var whole struct{ Frames int }
		if w.get(ann, "/workshop/cut/clips/"+trims[n].id).want(t, 200).json(t, &whole); whole.Frames != mediatest.FootageFrames-f.Lost {
			t.Fatalf("%s has %d frames", f.Name, whole.Frames)
		}
		for i := range mediatest.FootageFrames - mediatest.FootageIn {
			want = append(want, 1000*n+mediatest.FootageIn+i)
		}
	}
	w.saveTrims("Footage", trims...)
	w.dropCutFormat()

	for n, f := range all {
		for _, frame := range []int{mediatest.FootageIn - 1, mediatest.FootageFrames - 1} {
			var saved struct{ Value string }
			w.post(ann, "/workshop/frames", fmt.Sprintf(`{"upload":%q,"frame":%d}`, f.Name, frame-f.Lost)).want(t, 200).json(t, &saved)
			img := mediatest.PNG(t, []byte(w.get(ann, "/view?type=input&filename="+url.QueryEscape(saved.Value)).want(t, 200).body))
			if number, colour := mediatest.Number(img), mediatest.Colour(img); number != 1000*n+frame || mediatest.Distance(colour, mediatest.Orange) > 3 {
				t.Errorf("%s: extracted frame %d shows %d in %v", f.Name, frame, number, colour)
			}
		}
	}

	movie := w.renderCut("Footage")
	if got := mediatest.Numbers(t, movie); !slices.Equal(got, want) {
		t.Errorf("the render has the frames\n%v, want\n%v", got, want)
	}
	const length, samplesPerFrame = mediatest.FootageFrames - mediatest.FootageIn, 48000 / 25
	pcm := mediatest.FFmpeg(t, nil, "-i", movie, "-ac", "1", "-f", "s8", "-")
	pixels := mediatest.FFmpeg(t, nil, "-i", movie, "-vf", "scale=flags=accurate_rnd+full_chroma_int,format=rgb24,crop=1:1:iw/2:ih*3/4", "-f", "rawvideo", "-")
	for n, f := range all {
		sound := pcm[n*length*samplesPerFrame:][:length*samplesPerFrame]
		onset := float64(slices.IndexFunc(sound, func(sample byte) bool { return int8(sample) > 10 })) / samplesPerFrame
		if off := onset - (mediatest.FootageBeep - mediatest.FootageIn); off < -1 || off > 1 {
			t.Errorf("%s: the beep is %.2f frames late", f.Name, off)
		}
		colour, pixel := mediatest.Orange, pixels[3*n*length:]
		if colour.R, colour.G, colour.B = pixel[0], pixel[1], pixel[2]; mediatest.Distance(colour, mediatest.Orange) > 3 {
			t.Errorf("%s is rendered in %v", f.Name, colour)
		}
	}

	var check struct{ Uncleaned, Notes []string }
	w.get(ann, editingZIP+"?check=1").want(t, 200).json(t, &check)
	if !slices.Equal(check.Uncleaned, []string{"camcorder.MTS", "recording.ts", "camera.mxf", "h264.mxf", "camera.avi"}) {
		t.Errorf("the export says that %q keep their metadata", check.Uncleaned)
	}
	zip := w.unzipped(ann, editingZIP)
	for _, f := range all {
		i := slices.IndexFunc(check.Notes, func(note string) bool { return strings.HasPrefix(note, f.Name+": ") })
		if i < 0 && f.Comment == "" {
			continue
		}
		if i < 0 || f.Comment == "" || !strings.Contains(check.Notes[i], f.Comment) || !strings.Contains(zip["Cut.edl"], f.Comment) || !strings.Contains(zip["content.otio"], f.Comment) {
			t.Errorf("%s: want %q in both timelines and in %q", f.Name, f.Comment, check.Notes)
		}
	}
	read := e2e.ReadTimeline(t, unpackFiles(t, zip)+"/content.otio")
	got := read.Numbers(t)
	for i := range got {
		if n := i / length; all[n].Interlaced() { // An interlaced frame shows two numbers.
			got[i] = 1000*n + read.Frames[i].Frame
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("OpenTimelineIO finds the frames\n%v, want\n%v", got, want)
	}
	if edl := w.carried(ann, "")["Starred films.edl"]; !strings.Contains(edl, "14:09:47:17 14:09:48:00") {
		t.Errorf("the EDL that links the originals lacks the camera's timecode:\n%s", edl)
	}
}

// renderCut returns the path of ann's rendered cut.
func (w *world) renderCut(title string) string {
	w.t.Helper()
	w.post(ann, "/workshop/cut/render", "{}").want(w.t, 200)
	return w.awaitMovie(title)
}

// awaitMovie saves the result of the current render, and returns its path.
func (w *world) awaitMovie(title string) string {
	w.t.Helper()
	status := w.awaitRender("")
	if status.State != "done" {
		w.t.Fatalf("the render ended as %+v", status)
	}
	path := filepath.Join(w.t.TempDir(), "cut.mp4")
	movie := w.get(ann, "/view?filename="+title+"+("+status.ID+").mp4&subfolder="+url.QueryEscape(cut.RenderFolder)).want(w.t, 200).body
	if err := os.WriteFile(path, []byte(movie), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return path
}
