package nodes

import (
	"slices"
	"testing"
)

func generate(t *testing.T, class, prompt string, seed int64, start *Images) *Images {
	t.Helper()
	args := map[string]any{"prompt": prompt, "seed": seed, "width": int64(128), "height": int64(72), "length": int64(5)}
	if start != nil {
		args["start_image"] = start
	}
	call := &Call{Ctx: t.Context(), Studio: &Studio{MaxPixels: 1 << 20}, Args: args, Progress: func(_, _ float64) {}, Preview: func(*Images) {}}
	result, err := NewLibrary().ByName[class].Run(call)
	if err != nil {
		t.Fatal(err)
	}
	return result.Outputs[0].(*Images)
}

func TestGeneratedMediaDependsOnPromptAndSeed(t *testing.T) {
	still := generate(t, "SketchImage", "dawn", 1, nil)
	for _, c := range []struct {
		class string
		start *Images
	}{{"SketchImage", nil}, {"SketchVideo", nil}, {"SketchVideo", still}} {
		same := func(prompt string, seed int64) bool {
			return slices.Equal(generate(t, c.class, "rain", 1, c.start).pix, generate(t, c.class, prompt, seed, c.start).pix)
		}
		if !same("rain", 1) || same("rain", 2) || same("snow", 1) {
			t.Errorf("%s: equal for the same values %v, another seed %v, another prompt %v", c.class, same("rain", 1), same("rain", 2), same("snow", 1))
		}
	}
}

func TestGeneratedVideoStartsFromItsImageAndMoves(t *testing.T) {
	still := generate(t, "SketchImage", "dawn", 1, nil)
	clip := generate(t, "SketchVideo", "rain", 2, still)
	if !slices.Equal(clip.picture(0).Pix, still.picture(0).Pix) {
		t.Error("the first frame differs from the start image")
	}
	for n := 1; n < clip.N; n++ {
		if slices.Equal(clip.picture(n).Pix, clip.picture(n-1).Pix) {
			t.Errorf("frame %d repeats the one before", n)
		}
	}
	if tiny := generate(t, "SketchVideo", "rain", 2, greyRow(10)); tiny.N != 5 || tiny.W != 128 || tiny.H != 72 {
		t.Errorf("from one pixel: %d frames of %d x %d", tiny.N, tiny.W, tiny.H)
	}
}
