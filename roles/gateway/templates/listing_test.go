package templates_test

import (
	"math/rand/v2"
	"testing"
	"unicode/utf8"

	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestDefaultTitle(t *testing.T) {
	for name, want := range map[string]string{
		"flux2_klein_9b_text_to_image": "FLUX.2 Klein 9B Text to Image",
		"ltx2_text_to_video_distilled": "LTX-2 Text to Video Distilled",
		"wan2.2_i2v_fp8":               "Wan2.2 Image to Video FP8",
		"video_ltx2_i2v_distilled":     "LTX-2 Image to Video Distilled",
		"image_to_image":               "Image to Image",
		"video_upscale_4k":             "Video Upscale 4K",
		"the-long-take":                "The Long Take",
		"Close-Up":                     "Close-Up",
		"01_été":                       "01 Été",
		"Day 1: light and shade":       "Day 1: light and shade",
		"雨":                            "雨",
		"__":                           "__",
	} {
		if got := templates.DefaultTitle(name); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func TestEveryNameHasATitle(t *testing.T) {
	random, letters := rand.New(rand.NewPCG(1, 2)), []rune("_-. ab9Zé雨\t")
	for range 2000 {
		name := make([]rune, 1+random.IntN(6))
		for i := range name {
			name[i] = letters[random.IntN(len(letters))]
		}
		if title := templates.DefaultTitle(string(name)); title == "" || !utf8.ValidString(title) {
			t.Fatalf("%q has the title %q", string(name), title)
		}
	}
}
