package mediatest

import (
	"embed"
	"image"
	"testing"
)

//go:embed testdata/photos
var photos embed.FS

// PhotoNumber is the Number of every photo.
const PhotoNumber = 7

// Photos returns still images by name, in various formats, orientations and colour spaces. Shown
// upright and in sRGB, each is an Orange frame of 320 by 192 pixels. testdata/make_photos.py made them.
func Photos(t testing.TB) map[string][]byte {
	t.Helper()
	entries, err := photos.ReadDir("testdata/photos")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]byte{}
	for _, entry := range entries {
		if all[entry.Name()], err = photos.ReadFile("testdata/photos/" + entry.Name()); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// CheckPhoto fails the test unless img shows one of the Photos upright and within 3 of its colour.
func CheckPhoto(t testing.TB, what string, img image.Image) {
	t.Helper()
	if number, colour := Number(img), Colour(img); number != PhotoNumber || Distance(colour, Orange) > 3 {
		t.Errorf("%s shows number %d in %v, want %d in %v", what, number, colour, PhotoNumber, Orange)
	}
}
