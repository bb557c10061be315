package frames

import (
	"image/color"
	"testing"

	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestEXRIsExtractedInSRGB(t *testing.T) {
	for depth, want := range map[string]color.RGBA{"half": mediatest.Orange, "float": {R: 255, G: 118, B: 6, A: 255}} {
		img := firstFrame(t, "plate.exr", mediatest.EXR(t, want, depth))
		if got := color.RGBAModel.Convert(img.At(8, 8)).(color.RGBA); mediatest.Distance(got, want) > 3 || got.A != 255 {
			t.Errorf("%s: got %v, want %v", depth, got, want)
		}
	}
}
