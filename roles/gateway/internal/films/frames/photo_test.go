//go:build nodynamic

package frames

import (
	"image"
	"image/color"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestPhotosAreExtractedUprightAndInSRGB(t *testing.T) {
	race.SkipSlow(t)
	mediatest.FFmpeg(t, nil, "-version")
	for name, content := range mediatest.Photos(t) {
		img := firstFrame(t, name, content)
		mediatest.CheckPhoto(t, name, img)
		if corner := color.RGBAModel.Convert(img.At(4, 0)).(color.RGBA); corner.R < 240 || corner.B < 240 {
			t.Errorf("%s starts with %v instead of magenta", name, corner)
		}
		if size := img.Bounds().Size(); size != image.Pt(320, 192) {
			t.Errorf("%s has the size %v", name, size)
		}
	}
}

func TestTruncatedPhotoIsLeftToFFmpegOrRefused(t *testing.T) {
	race.SkipSlow(t)
	mediatest.FFmpeg(t, nil, "-version")
	photos := mediatest.Photos(t)
	jpeg, heic := photos["p3-rotated.jpg"], photos["adobe-mirrored.heic"]
	if size := firstFrame(t, "cut off.jpg", jpeg[:len(jpeg)-20]).Bounds().Size(); size.X*size.Y != 320*192 {
		t.Errorf("the JPEG has the size %v", size)
	}
	f := newFixture(t)
	f.upload("cut off.heic", heic[:len(heic)/2])
	if got := f.post(`{"upload":"cut off.heic","frame":0}`, 400); !strings.Contains(got, "can't be read") {
		t.Errorf("the HEIC is refused with %s", got)
	}
}
