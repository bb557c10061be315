package events_test

import (
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/events"
)

func TestAnimationFrame(t *testing.T) {
	const jpeg = "\xff\xd8\xff\xe0 image with a thumbnail \xff\xd8\xff"
	header, image, ok := events.NewPreview(events.FormatJPEG, []byte("position"+jpeg)).AnimationFrame()
	if !ok || string(header) != "position" || string(image) != jpeg {
		t.Errorf("got %q, %q, %v", header, image, ok)
	}
	for _, f := range []events.Frame{
		events.NewPreview(events.FormatJPEG, []byte(jpeg)),
		events.NewPreview(events.FormatJPEG, nil),
		events.NewPreview(events.FormatPNG, []byte("position"+jpeg)),
		events.NewText("1", "position"+jpeg),
	} {
		if _, _, ok := f.AnimationFrame(); ok {
			t.Errorf("%q counts as a frame of an animation", f.Raw)
		}
	}
}

// KJNodes' Fast Preview sends an empty prompt ID, which must not look like another job's.
func TestPreviewWithAnEmptyPromptIDNamesNoPrompt(t *testing.T) {
	f := events.NewPreviewMetadata(events.PreviewMeta{NodeID: "2"}, []byte("image"))
	if id, named := f.PromptID(); named {
		t.Errorf("it names the prompt %q", id)
	}
	own, err := f.WithPromptID("job")
	if id, _ := own.PromptID(); err != nil || id != "job" {
		t.Errorf("after rewriting: %q, %v", id, err)
	}
}
