//go:build nodynamic

package picture_test

import (
	"bytes"
	"image"
	"image/jpeg"
	"io"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/mediatest"
	"github.com/ahelme/comfyume/roles/picture"
)

func TestDisplayedPhotoIsScaledDown(t *testing.T) {
	var r picture.Readers
	var out bytes.Buffer
	if err := r.Display(t.Context(), "ann", 120, &out, source(mediatest.Photos(t)["p3-rotated.jpg"])); err != nil {
		t.Fatal(err)
	}
	img := mediatest.PNG(t, out.Bytes())
	mediatest.CheckPhoto(t, "the copy", img)
	if size := img.Bounds().Size(); size != image.Pt(120, 72) {
		t.Errorf("the size is %v", size)
	}
}

func TestPhotoWithACorruptProfileIsShownWithoutIt(t *testing.T) {
	var r picture.Readers
	for _, tag := range []string{"acsp", "rXYZ", "para", "RGB XYZ"} {
		var out bytes.Buffer
		file := bytes.ReplaceAll(mediatest.Photos(t)["p3-rotated.jpg"], []byte(tag), []byte(tag[:len(tag)-1]+"?"))
		if err := r.Display(t.Context(), "ann", 320, &out, source(file)); err != nil {
			t.Errorf("without %s: %v", tag, err)
		} else if got := mediatest.Number(mediatest.PNG(t, out.Bytes())); got != mediatest.PhotoNumber {
			t.Errorf("without %s, the number is %d", tag, got)
		}
	}
}

func TestHEICIsDecodedOnceForAllThumbnails(t *testing.T) {
	race.SkipSlow(t)
	var shelf picture.Shelf
	file, opened := mediatest.Photos(t)["adobe-mirrored.heic"], 0
	from := picture.Source{Size: int64(len(file)), Slow: true, Open: func() (io.ReadCloser, error) {
		opened++
		return source(file).Open()
	}}
	for _, side := range []int{200, 1920, 400} {
		small, err := shelf.SmallFromLarge(t.Context(), "ann", "photo", side, 1920, from)
		if err != nil {
			t.Fatal(err)
		}
		img, err := jpeg.Decode(bytes.NewReader(small))
		if err != nil {
			t.Fatal(err)
		}
		mediatest.CheckPhoto(t, "the thumbnail", img)
	}
	if opened != 1 {
		t.Errorf("the original was read %d times", opened)
	}
}
