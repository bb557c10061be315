package rehearsal

import (
	"bytes"
	"image"
	"image/jpeg"
	"image/png"
	"log/slog"
	"os"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/picture"
)

func TestMain(m *testing.M) {
	picture.Main()
	os.Exit(m.Run())
}

func TestThumbnailSource(t *testing.T) {
	preview := files.File{Place: files.Place{Area: files.Temp, Name: "a.png"}, Ref: "preview"}
	still := files.File{Place: files.Place{Area: files.Output, Name: "a.PNG"}, Ref: "still"}
	video := files.File{Place: files.Place{Area: files.Output, Name: "a.mp4"}, Ref: "video", Proxies: files.Proxies{Poster: "poster", Millis: 1000}}
	audio := files.File{Place: files.Place{Area: files.Output, Name: "a.flac"}, Ref: "audio"}
	for want, results := range map[cluster.Ref][]files.File{
		"preview": {audio, preview}, "still": {preview, still, audio}, "poster": {still, video, preview}, "": {audio},
	} {
		if got := thumbnailSource(results); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPosterIsKeptAsASmallJPEGOfItsOwn(t *testing.T) {
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w := &workshop{Machine: state.New(log)}
	must(cluster.Commit(ctx, w, &state.SetLevel{Level: state.Level}))
	blobs, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1, Logger: log})
	must(err)
	var frame bytes.Buffer
	must(png.Encode(&frame, image.NewGray(image.Rect(0, 0, 1280, 72))))
	poster, _, err := blobs.Put(ctx, &frame, -1)
	must(err)

	stage, version := &Stage{Blobs: blobs, Propose: w}, poster
	video := files.File{Place: files.Place{Area: files.Output, Name: "a.mp4"}, Proxies: files.Proxies{Poster: poster, Millis: 1000}}
	_, err = stage.keepThumbnail(ctx, "video", "admin", rawjson.Encode(origin{version}), []files.File{video})
	must(err)
	var listings []classroom.Listing
	w.Classroom(func(table *classroom.Table) { listings = table.Listings() })
	if len(listings) != 1 || listings[0].Name != "video" || listings[0].Version != version {
		t.Fatalf("listings = %v", listings)
	}
	kept, err := blobs.Open(ctx, listings[0].Thumbnail)
	must(err)
	defer func() { must(kept.Close()) }()
	if size, err := jpeg.DecodeConfig(kept); err != nil || size.Width != 640 || size.Height != 36 {
		t.Errorf("the thumbnail is %d × %d, %v", size.Width, size.Height, err)
	}
}
