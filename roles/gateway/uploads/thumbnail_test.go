package uploads_test

import (
	"image"
	"image/jpeg"
	"os"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/uploads"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestMain(m *testing.M) {
	sandbox.Main()
	os.Exit(m.Run())
}

func TestUploadsHaveKindsAndThumbnails(t *testing.T) {
	w := handlertest.New(t)
	d := newDesk(w, t.TempDir())
	d.Thumbnails = uploads.NewThumbnails(d.Media, ffmpeg.New(w.Blobs))
	cases := map[string]struct {
		content     []byte
		kind, route string
		size        image.Point // of the thumbnail; zero if there is none
	}{
		"day 1/a&b #1.MP4": {mediatest.Clip{Frames: 2}.Bytes(t), "film", "uploads", image.Pt(400, 240)},
		"prores.mov":       {mediatest.Clip{Frames: 2, Width: 192, Height: 320, Ext: ".mov", Args: []string{"-c:v", "prores_ks", "-pix_fmt", "yuv422p10le"}}.Bytes(t), "film", "uploads", image.Pt(240, 400)},
		"anamorphic.mp4":   {mediatest.Clip{Frames: 2, Filter: "setsar=2"}.Bytes(t), "film", "uploads", image.Pt(400, 120)},
		"corrupt.mp4":      {content: []byte("not a video"), kind: "film", route: "uploads"},
		"still.png":        {content: []byte("x"), kind: "picture", route: "../view"},
		"voice.wav":        {content: []byte("y"), kind: "sound"},
	}
	for name, c := range cases {
		w.Commit(&files.PutInput{User: "ann", Place: files.PlaceOf(files.Input, name), Ref: w.Store(c.content), Size: int64(len(c.content))})
	}
	list := handlertest.Decode[struct {
		Files []struct{ Name, Kind, Thumbnail string }
	}](t, handlertest.NewRequest(t, "ann", "GET /", "").Serve(d.List, 200))
	if len(list.Files) != len(cases) {
		t.Fatalf("listed %+v", list.Files)
	}
	for _, f := range list.Files {
		c := cases[f.Name]
		route, query, _ := strings.Cut(f.Thumbnail, "?")
		if f.Kind != c.kind || route != c.route {
			t.Errorf("listed %+v", f)
		}
		if route != "uploads" {
			continue
		}
		handlertest.NewRequest(t, "bob", "GET /?"+query, "").Serve(d.List, 404)
		request := handlertest.NewRequest(t, "ann", "GET /?"+query, "")
		if c.size == (image.Point{}) {
			request.Serve(d.List, 204)
			continue
		}
		img, err := jpeg.Decode(strings.NewReader(request.Serve(d.List, 200)))
		handlertest.Check(t, err)
		if img.Bounds().Size() != c.size || mediatest.Distance(mediatest.Colour(img), mediatest.Orange) > 6 {
			t.Errorf("%s: the thumbnail is %v and %v", f.Name, img.Bounds().Size(), mediatest.Colour(img))
		}
	}
}
