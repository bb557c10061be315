//go:build real

package browser_test

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// minPixelChange is a mean difference out of 255. A setting without effect still causes about 0.004, by rounding.
const minPixelChange = 0.05

// formValues are values for the Film page's form, by the label of their field.
type formValues map[string]string

// TestRealPixels changes one input of the Film page's form at a time, and expects different pixels each time.
// A classmate, who shares no cached results, gets identical pixels from the same inputs.
func TestRealPixels(t *testing.T) {
	const withLoRA = "camera_lora"
	c := &realClass{classFixture: newClassFixture(t)}
	c.addFilmTemplates(t)
	stock := fileText(t, filepath.Join(c.templates, officialTemplate+".json"))
	lay(t, filepath.Join(c.templates, withLoRA+".json"), []byte(strings.ReplaceAll(stock, `"mode": 4`, `"mode": 0`))) // Only the LoRA is bypassed.
	c.startAgent(t)
	f, classmate := c.participantWithImages(t, "user001"), c.participantWithImages(t, "user002")

	type change struct {
		name, template string
		values         formValues
	}
	compare := func(template string, values, classmateValues formValues, changes ...change) {
		base := f.renderPixels(t, template, values)
		for _, change := range changes {
			difference := meanDifference(t, base, f.renderPixels(t, change.template, values, change.values))
			fmt.Printf("pixels template=%s change=%q difference=%.2f\n", template, change.name, difference)
			if difference < minPixelChange {
				t.Errorf("%s: the %s changed the pixels by only %.4f", template, change.name, difference)
			}
		}
		if difference := meanDifference(t, base, classmate.renderPixels(t, template, values, classmateValues)); difference != 0 {
			t.Errorf("%s: the same inputs changed the pixels by %.4f", template, difference)
		}
	}
	compare(referenceTemplate, formValues{"Prompt": "A pier", "Seed": "1", "Reference 1": "red.png", "Reference 2": "green.png"}, nil,
		change{"prompt", referenceTemplate, formValues{"Prompt": "A ferry"}},
		change{"seed", referenceTemplate, formValues{"Seed": "2"}},
		change{"first reference", referenceTemplate, formValues{"Reference 1": "blue.png"}},
		change{"second reference", referenceTemplate, formValues{"Reference 2": "blue.png"}})
	compare(officialTemplate, formValues{"Prompt": "A pier", "Seed": "1", "Width": "128", "Height": "64", "Start image": f.crop(t, "red.png", 0)},
		formValues{"Start image": classmate.crop(t, "red.png", 0)},
		change{"prompt", officialTemplate, formValues{"Prompt": "A ferry"}},
		change{"seed", officialTemplate, formValues{"Seed": "2"}},
		change{"start image", officialTemplate, formValues{"Start image": f.crop(t, "blue.png", 0)}},
		change{"crop", officialTemplate, formValues{"Start image": f.crop(t, "red.png", 0.5)}},
		change{"LoRA", withLoRA, nil})
}

// participantWithImages returns a participant without a browser, who has uploaded red.png, green.png and blue.png.
func (c *realClass) participantWithImages(t *testing.T, user string) *filmStory {
	f := &filmStory{story: &story{agent: c.agent, api: c.agent.Client(user)}, seen: map[string]bool{}}
	for channel, name := range []string{"red.png", "green.png", "blue.png"} {
		upload(t, f.api, nil, name, gradientPNG(t, channel))
	}
	return f
}

// gradientPNG returns a square in which one colour channel brightens from top to bottom.
func gradientPNG(t *testing.T, channel int) []byte {
	const side = 128
	square := image.NewRGBA(image.Rect(0, 0, side, side))
	for y := range side {
		var rgb [3]uint8
		rgb[channel] = uint8(2 * y)
		for x := range side {
			square.Set(x, y, color.RGBA{R: rgb[0], G: rgb[1], B: rgb[2], A: 255})
		}
	}
	var file bytes.Buffer
	if err := png.Encode(&file, square); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// crop keeps half of an upload's height, starting at the fraction top, and returns the new file's name.
func (f *filmStory) crop(t *testing.T, name string, top float64) string {
	var cropped struct{ Value string }
	area := map[string]float64{"x": 0, "y": top, "width": 1, "height": 0.5}
	f.api.JSON(t, "POST", "/workshop/frames", map[string]any{"upload": name, "frame": 0, "crop": area}, &cropped)
	return cropped.Value
}

// renderPixels makes a take and returns all its frames as RGB bytes. Later values override earlier ones.
func (f *filmStory) renderPixels(t *testing.T, template string, layers ...formValues) []byte {
	t.Helper()
	var form struct{ Fields []templates.Field }
	f.api.JSON(t, "GET", "/workshop/new?template="+template, nil, &form)
	merged := formValues{}
	for _, layer := range layers {
		maps.Copy(merged, layer)
	}
	var values []saved.Value
	for label, value := range merged {
		at := slices.IndexFunc(form.Fields, func(field templates.Field) bool { return strings.HasPrefix(field.Label, label) })
		if at < 0 {
			t.Fatalf("%s has no field %q: %+v", template, label, form.Fields)
		}
		values = append(values, saved.Value{Node: form.Fields[at].Node, Widget: form.Fields[at].Widget, Value: value})
	}
	f.api.JSON(t, "POST", "/workshop/new", map[string]any{"template": template, "values": values}, nil)
	file := writeTemp(t, download(t, f.api, f.newTakes(t, 1)[0].File))
	return []byte(runTool(t, "ffmpeg", "-v", "error", "-i", file, "-f", "rawvideo", "-pix_fmt", "rgb24", "-"))
}

func meanDifference(t *testing.T, a, b []byte) float64 {
	t.Helper()
	if len(a) == 0 || len(a) != len(b) {
		t.Fatalf("can't compare %d bytes of pixels with %d", len(a), len(b))
	}
	sum := 0.0
	for i := range a {
		sum += math.Abs(float64(a[i]) - float64(b[i]))
	}
	return sum / float64(len(a))
}
