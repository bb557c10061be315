package nodes

import (
	"bytes"
	"errors"
	"image/png"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/sketch/disk"
)

func greyRow(levels ...float32) *Images {
	row := &Images{N: 1, H: 1, W: len(levels)}
	for _, level := range levels {
		row.pix = append(row.pix, level/255, level/255, level/255)
	}
	return row
}

// wantRow allows one level of difference, which rounding can cause.
func wantRow(t *testing.T, name string, got *Images, want []float32) {
	t.Helper()
	within := func(a, b float32) bool { return math.Abs(float64(bits8(a))-float64(bits8(b))) <= 1 }
	if !slices.EqualFunc(got.pix, greyRow(want...).pix, within) {
		t.Errorf("%s: got RGBA %v, want grey %v", name, got.picture(0).Pix, want)
	}
}

// The expected rows are the output of ComfyUI 0.29's ImageScale and ImageBlend.
func TestPixelsMatchComfyUI(t *testing.T) {
	source := greyRow(10, 200, 60, 250, 120)
	for method, rows := range map[string][][]float32{
		"nearest-exact": {{10, 60, 120}, {10, 200, 200, 60, 250, 250, 120}},
		"bilinear":      {{73, 60, 163}, {10, 118, 159, 60, 195, 194, 120}},
		"area":          {{105, 170, 185}, {10, 105, 130, 60, 155, 185, 120}},
		"bicubic":       {{77, 60, 171}, {0, 134, 175, 60, 207, 215, 109}},
		"lanczos":       {{83, 151, 173}, {0, 131, 177, 60, 208, 213, 105}},
	} {
		for _, want := range rows {
			wantRow(t, method, source.scale(method, len(want), 1), want)
		}
	}
	for mode, want := range map[string][]float32{
		"normal":     {167, 72, 135, 130, 217},
		"multiply":   {8, 67, 43, 128, 118},
		"screen":     {168, 204, 151, 251, 219},
		"overlay":    {15, 168, 71, 248, 206},
		"soft_light": {23, 175, 72, 248, 159},
		"difference": {0, 177, 0, 182, 0},
	} {
		wantRow(t, mode, source.blend(greyRow(220, 30, 160, 90, 250), 0.75, mode), want)
	}
}

func TestOversizedBatchFailsBeforeItIsAllocated(t *testing.T) {
	_, err := newImages(4096, maxSide, maxSide, 1<<20)
	var failure *Error
	if !errors.As(err, &failure) || failure.Kind != "torch.OutOfMemoryError" {
		t.Errorf("got %v", err)
	}
}

func TestSavedImagesAreNumberedAndCarryTheirPrompt(t *testing.T) {
	call := &Call{
		Ctx: t.Context(), Studio: &Studio{Folders: disk.Folders{Root: t.TempDir()}, Now: time.Now},
		Item: comfy.QueueItem{Prompt: []byte(`{"text":"é𝄞"}`)}, Args: map[string]any{"images": greyRow(1, 2), "filename_prefix": "shot/w%width%"},
	}
	for _, name := range []string{"w2_00001_.png", "w2_00002_.png"} {
		_, saveErr := NewLibrary().ByName["SaveImage"].Run(call)
		content, readErr := os.ReadFile(filepath.Join(call.Studio.Folders.Path("output"), "shot", name))
		_, decodeErr := png.Decode(bytes.NewReader(content))
		if err := errors.Join(saveErr, readErr, decodeErr); err != nil || !bytes.Contains(content, []byte("prompt\x00"+`{"text":"\u00e9\ud834\udd1e"}`)) {
			t.Errorf("%s: %v in %q", name, err, content)
		}
	}
}
