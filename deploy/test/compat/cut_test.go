//go:build compat

package compat

import (
	"bytes"
	"maps"
	"mime/multipart"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// TestSavedCutRendersTheSameFrames renders a cut of mixed rates and shapes before and after an upgrade.
func TestSavedCutRendersTheSameFrames(t *testing.T) {
	t.Parallel()
	// The first release with cuts ends the last shot one frame early.
	first, newest := releases[3], releases[len(releases)-1]
	t.Run(first.name, func(t *testing.T) { compareRenders(newWorkshop(t, first, need(t, first.binary)), true) })
	t.Run(newest.name, func(t *testing.T) { compareRenders(newWorkshop(t, newest, need(t, newest.binary)), false) })
}

func compareRenders(w *workshop, endsEarly bool) {
	t := w.t
	w.start("state", "")
	w.addUser("kim")
	clips := w.trimmedUploads(
		mediatest.Clip{Rate: "16"}, mediatest.Clip{Rate: "24000/1001", BT709: true, AudioSeconds: 1}, mediatest.Clip{Rate: "30", Width: 160, Height: 160},
	)
	short := maps.Clone(object(clips[slices.IndexFunc(clips, func(clip any) bool { return text(clip, "rate.den") == "1001" })]))
	short["out"] = 18
	clips = append(clips, short)
	w.call("kim", "POST /workshop/cut", w.encode(map[string]any{"title": "Harbour", "clips": clips}))
	before := w.renderedFrames("kim")
	w.agent.Stop(t)

	w.binary = e2e.Binary(t)
	w.start("state", "")
	after := w.renderedFrames("kim")
	if len(before) < 59 || slices.Contains(before, -1) || len(after) != len(before) {
		t.Fatalf("the release rendered the frames\n%v, and this build\n%v", before, after)
	}
	const shortLength = 16
	lastShot := len(before) - shortLength
	same := slices.Equal(after, before)
	if endsEarly {
		same = slices.Equal(after[:lastShot+1], before[:lastShot+1]) && before[len(before)-1] == 116 && after[len(after)-1] == 117
	}
	if !same {
		t.Errorf("the release rendered the frames\n%v, and this build\n%v", before, after)
	}
}

// trimmedUploads uploads videos as Kim, and returns a clip of each.
func (w *workshop) trimmedUploads(videos ...mediatest.Clip) []any {
	t := w.t
	for i, clip := range videos {
		clip.First = 100 * i
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		file, err := form.CreateFormFile("image", "clip.mp4")
		must(t, err)
		_, err = file.Write(clip.Bytes(t))
		must(t, err)
		must(t, form.Close())
		w.call("kim", "POST /upload/image", body.String(), "Content-Type", form.FormDataContentType())
	}
	var clips []any
	for _, source := range list(field(w.call("kim", "GET /workshop/cut", ""), "sources")) {
		clip := object(w.call("kim", "GET /workshop/cut/clips/"+text(source, "id"), ""))
		clip["in"], clip["out"] = 5, 19
		clips = append(clips, clip)
	}
	return clips
}

// renderedFrames renders a user's cut, and returns the number that each frame shows.
func (w *workshop) renderedFrames(user string) []int {
	w.t.Helper()
	status := w.call(user, "POST /workshop/cut/render", "{}")
	w.until("the render has ended", func() bool {
		status = w.call(user, "GET /workshop/cut/render", "")
		return text(status, "state") == "done" || text(status, "state") == "failed"
	})
	for _, take := range list(field(w.call(user, "GET /workshop/takes", ""), "takes")) {
		if text(take, "id") == text(status, "take") {
			w.write("cut.mp4", string(w.send(user, "GET "+viewPath(field(take, "file")), "").body))
			return mediatest.Numbers(w.t, filepath.Join(w.dir, "cut.mp4"))
		}
	}
	w.t.Fatalf("the render ended as %v", status)
	return nil
}
