package frames

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestCropKeepsExactlyItsArea(t *testing.T) {
	mediatest.FFmpeg(t, nil, "-version")
	source := image.NewRGBA(image.Rect(0, 0, 100, 200))
	for i := range 100 * 200 {
		source.Set(i%100, i/100, color.RGBA{uint8(i % 100), uint8(i / 100), 0, 255})
	}
	var file bytes.Buffer
	handlertest.Check(t, png.Encode(&file, source))
	f := newFixture(t)
	f.upload("portrait.png", file.Bytes())
	const request = `{"upload":"portrait.png","frame":0,"crop":`
	names := map[string]bool{}
	for area, want := range map[string]image.Rectangle{
		`{"width":1,"height":0.28}`:            image.Rect(0, 0, 100, 56),
		`{"y":0.715,"width":1,"height":0.285}`: image.Rect(0, 143, 100, 200),
		`{"x":0.33,"width":0.51,"height":1}`:   image.Rect(33, 0, 84, 200),
		`{"width":1e-9,"height":1e-9}`:         image.Rect(0, 0, 1, 1),
	} {
		r, got := f.extractWith(request + area + "}")
		if got.Bounds().Size() != want.Size() || color.RGBAModel.Convert(got.At(0, 0)) != source.At(want.Min.X, want.Min.Y) || names[r.Value] {
			t.Errorf("%s gave %s, %v from %v; want a new file of %v", area, r.Value, got.Bounds(), got.At(0, 0), want)
		}
		names[r.Value] = true
	}
	for _, area := range []string{`{}`, `{"x":-0.1,"width":1,"height":1}`, `{"y":0.5,"width":1,"height":0.6}`} {
		f.post(request+area+"}", 400)
	}
}
