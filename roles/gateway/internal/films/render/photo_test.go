//go:build nodynamic

package render

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestPhotosAreRenderedUprightAndInSRGB(t *testing.T) {
	race.SkipSlow(t)
	t.Parallel()
	mediatest.FFmpeg(t, nil, "-version")
	f, photos := newFixture(t, mediafile.Fraction{Num: 24, Den: 1}), mediatest.Photos(t)
	names := []string{"p3-rotated.jpg", "adobe-rotated.png", "p3-rotated-tiles.heic", "adobe-mirrored.avif"}
	for _, name := range names {
		f.add(name, photos[name], 0, 12)
	}
	_, path := f.render()
	if got := mediatest.Numbers(t, path); !slices.Equal(got, slices.Repeat([]int{mediatest.PhotoNumber}, 12*len(names))) {
		t.Errorf("the frames are %v", got)
	}
	for i, at := range []string{"0.25", "0.75", "1.25", "1.75"} {
		if got := colourAt(t, path, "-ss", at); mediatest.Distance(got, mediatest.Orange) > 3 {
			t.Errorf("%s is %v, want %v", names[i], got, mediatest.Orange)
		}
	}
}
