package officialtemplates

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

func TestStarterIsSmallPlainAndRunsOnAMac(t *testing.T) {
	x := &index{models: map[string][]catalogue.ID{}}
	add := func(name, model, minVersion string, size int64, tags ...string) {
		x.entries = append(x.entries, Entry{Name: name, MinVersion: minVersion, Size: size, Tags: tags})
		if model != "" {
			x.models[name] = []catalogue.ID{{Folder: "checkpoints", Name: model}}
		}
	}
	add("needs an image", "a.sft", "", 1e9, "Text to Image")
	x.entries[0].loadsFiles = true
	add("unknown size", "a.sft", "", 0, "Text to Image")
	add("fp8", "a_FP8.sft", "", 2e9, "Text to Image")
	add("one style", "a.sft", "", 2e9, "Anime", "Text to Image")
	add("upscaler", "a.sft", "", 2e9, "Image")
	add("paid", "", "", 2e9, "Text to Image")
	if got := x.starter(""); got != "" {
		t.Errorf("got %q, although nothing is suitable", got)
	}
	add("large", "a.sft", "", 20e9, "Text to Image")
	add("new", "a.sft", "0.40.0", 2e9, "Text to Image")
	add("old", "a.sft", "0.1.0", 7e9, "Image", "Text to Image")
	for version, want := range map[string]string{"": "new", "0.40.0": "new", "0.33.0": "old"} {
		if got := x.starter(version); got != want {
			t.Errorf("with ComfyUI %q: got %q, want %q", version, got, want)
		}
	}
}
