package frames

import (
	"errors"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func (f *fixture) file(name string, content []byte) files.File {
	return files.File{Place: files.PlaceOf(files.Input, name), Ref: f.Store(content), Size: int64(len(content))}
}

func TestOnlyVideosThatBrowsersShowDifferentlyNeedAProxy(t *testing.T) {
	f, words := newFixture(t), strings.Fields
	for name, tc := range map[string]struct {
		clip mediatest.Clip
		want bool
	}{
		"plain.mp4":      {mediatest.Clip{AudioSeconds: 0.2}, false},
		"plain.webm":     {mediatest.Clip{AudioSeconds: 0.2, Ext: ".webm"}, false},
		"misnamed.avi":   {mediatest.Clip{}, true},
		"prores.mov":     {mediatest.Clip{Ext: ".mov", Args: words("-c:v prores")}, true},
		"camcorder.mts":  {mediatest.Clip{Ext: ".mts"}, true},
		"interlaced.mp4": {mediatest.Clip{Filter: "setfield=tff", Args: words("-flags +ildct")}, true},
		"late.mp4":       {mediatest.Clip{Args: words("-output_ts_offset 0.08")}, true},
		"hlg.mp4":        {mediatest.Clip{Filter: "setparams=color_trc=arib-std-b67", Args: words("-color_trc arib-std-b67")}, true},
		"two tracks.mp4": {mediatest.Clip{AudioSeconds: 0.2, Args: words("-map 0 -map 1 -map 1")}, true},
		"ac3.mp4":        {mediatest.Clip{AudioSeconds: 0.2, Args: words("-c:a ac3")}, true},
	} {
		tc.clip.Frames = 4
		if got, err := f.service.NeedsProxy(t.Context(), "ann", f.file(name, tc.clip.Bytes(t))); got != tc.want || err != nil {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
	}
}

func TestDescriptionTellsPlayersWhenThePictureStarts(t *testing.T) {
	f := newFixture(t)
	proxy := f.Store(mediatest.Clip{Frames: 4}.Bytes(t))
	for _, ext := range []string{".mp4", ".mkv"} {
		file := f.file("late"+ext, mediatest.Clip{Frames: 4, Ext: ext, Args: []string{"-output_ts_offset", "0.25"}}.Bytes(t))
		original, err := f.service.Media.Describe(t.Context(), file)
		handlertest.Check(t, err)
		file.Proxies.Proxy = proxy
		if proxied, err := f.service.Media.Describe(t.Context(), file); original.Start != 0.25 || proxied.Start != 0 || err != nil {
			t.Errorf("%s starts at %v, and at %v with a proxy: %v", ext, original.Start, proxied.Start, err)
		}
	}
}

func TestOnlyFFprobesAnswersAreCached(t *testing.T) {
	f := newFixture(t)
	content := mediatest.Clip{Frames: 4, Ext: ".mxf", Args: []string{"-c:v", "mpeg2video"}}.Bytes(t)
	good, corrupt := f.file("good.mxf", content), f.file("corrupt.mxf", content[:64])
	check := func(t *testing.T, file files.File, frames int64, wantErr error) {
		t.Helper()
		if d, err := f.service.Media.Describe(t.Context(), file); d.Format != "mxf" || d.Frames != frames || !errors.Is(err, wantErr) {
			t.Errorf("%s: got %+v, %v; want %d frames, %v", file.Place.Name, d, err, frames, wantErr)
		}
	}
	t.Run("before ffprobe is installed", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		check(t, good, 0, ffmpeg.ErrUnavailable)
	})
	check(t, good, 4, nil)
	check(t, corrupt, 0, nil)
	t.Setenv("PATH", t.TempDir())
	check(t, good, 4, nil)
	check(t, corrupt, 0, nil)
}

func TestPosterIsDeinterlaced(t *testing.T) {
	f := newFixture(t)
	// The first field is white and the second black. Later frames are grey.
	fields := "geq=lum='if(N,126,if(mod(Y,2),16,235))':cb=128:cr=128,setfield=tff"
	clip := mediatest.Clip{Frames: 3, Width: 64, Height: 64, Filter: fields, Args: []string{"-flags", "+ildct"}}
	poster, err := f.service.Poster(t.Context(), "ann", f.file("clip.mp4", clip.Bytes(t)), 32)
	handlertest.Check(t, err)
	img := mediatest.PNG(t, poster)
	if red, _, _, _ := img.At(16, 16).RGBA(); red>>8 < 245 || img.Bounds().Dx() != 32 {
		t.Errorf("the poster is %v, and shows %v", img.Bounds(), img.At(16, 16))
	}
}
