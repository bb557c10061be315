//go:build nodynamic

package picture_test

import (
	"image/color"
	"os"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/picture"
)

// TestPicturesFromWebPages: an AVIF opened in the mask editor as nothing. Half of each is red and
// half blue; one is half transparent below.
func TestPicturesFromWebPages(t *testing.T) {
	race.SkipSlow(t)
	for name, low := range map[string]uint8{"web.avif": 255, "web-with-holes.avif": 128} {
		raw, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		var r picture.Readers
		img, err := r.Pixels(t.Context(), "ann", source(raw))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for at, want := range map[[2]int]color.NRGBA{{2, 2}: {200, 40, 20, 255}, {12, 2}: {10, 60, 180, 255}, {2, 6}: {200, 40, 20, low}} {
			got := img.NRGBAAt(at[0], at[1])
			for i, d := range []int{int(got.R) - int(want.R), int(got.G) - int(want.G), int(got.B) - int(want.B), int(got.A) - int(want.A)} {
				if d < -6 || d > 6 {
					t.Errorf("%s at %v: %v, want %v (value %d)", name, at, got, want, i)
				}
			}
		}
	}
}
