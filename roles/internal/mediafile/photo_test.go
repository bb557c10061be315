package mediafile_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestPhotosAreDescribedUpright(t *testing.T) {
	for name, file := range mediatest.Photos(t) {
		p := mediafile.ReadPhoto(file)
		if width, height := p.DisplaySize(); width != 320 || height != 192 || !p.NeedsConversion() {
			t.Errorf("%s is described as %+v", name, p.Description)
		}
		if p.HasProfile != bytes.Contains(p.Profile, []byte("acsp")) {
			t.Errorf("%s has a profile of %d bytes", name, len(p.Profile))
		}
	}
}

func TestTransparentAVIFHasAlpha(t *testing.T) {
	for name, want := range map[string]bool{"web.avif": false, "web-with-holes.avif": true} {
		file, err := os.ReadFile("../../picture/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if p := mediafile.ReadPhoto(file); p.Alpha != want || !p.NeedsConversion() {
			t.Errorf("%s is described as %+v", name, p.Description)
		}
	}
}

func TestHEIFThatCannotBeConverted(t *testing.T) {
	photos := mediatest.Photos(t)
	for name, change := range map[string][3]string{
		"PQ":            {"p3-10-bit.heif", "nclx\x00\x0c\x00\x0d", "nclx\x00\x0c\x00\x10"},
		"48 megapixels": {"p3-10-bit.heif", "\x00\x00\x01\x40\x00\x00\x00\xc0", "\x00\x00\x1f\x80\x00\x00\x17\xa0"},
		"animated":      {"p3-rotated.avif", "ftypavif", "ftypavis"},
	} {
		if p := mediafile.ReadPhoto(bytes.Replace(photos[change[0]], []byte(change[1]), []byte(change[2]), 1)); !p.IsHEIF() || p.NeedsConversion() {
			t.Errorf("%s is described as %+v", name, p.Description)
		}
	}
}

func TestCorruptPhotosStayWithinBounds(t *testing.T) {
	for name, file := range mediatest.Photos(t) {
		for i := range min(len(file), 1200) {
			for _, value := range []byte{0, 255} {
				changed := bytes.Clone(file)
				changed[i] = value
				if p := mediafile.ReadPhoto(changed); p.Width < 0 || p.Height < 0 || p.Orientation > 8 || p.Rotation%90 != 0 {
					t.Fatalf("%s with byte %d set to %d is described as %+v", name, i, value, p.Description)
				}
			}
		}
	}
}
