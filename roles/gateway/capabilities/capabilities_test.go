package capabilities

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

func TestFoldersThatALoaderMayRead(t *testing.T) {
	held := []string{"diffusion_models", "vae"}
	for name, tt := range map[string]struct {
		inferred []string
		usual    string
		want     []string
	}{
		"the inferred folder wins":       {[]string{"vae"}, "diffusion_models", []string{"vae"}},
		"a folder that is not managed":   {[]string{"loras"}, "vae", nil},
		"a pack's own name for a folder": {[]string{"unet_gguf"}, "diffusion_models", []string{"diffusion_models"}},
		"nothing is known":               {nil, "", held},
	} {
		if got := foldersRead(inventory.Loader{Folders: tt.inferred}, tt.usual, held); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

func TestFingerprintsTellModelFilesApart(t *testing.T) {
	fingerprint := func(size, metadata string) string {
		d := inventory.Description{Capabilities: &inventory.Capabilities{}}
		d.ExperimentModels = map[string]json.RawMessage{
			"checkpoints": json.RawMessage(`[{"name":"film/a.safetensors","size":1}]`),
			"loras":       json.RawMessage(`[{"name":"film\\a.safetensors","size":` + size + `}]`),
			"broken":      json.RawMessage(`{`),
		}
		d.Metadata = map[string]json.RawMessage{"loras/film/a.safetensors": json.RawMessage(metadata)}
		return printsOf(&d)["loras//film/a.safetensors"]
	}
	original := fingerprint("10", `{"epoch":1}`)
	for _, tt := range []struct {
		size, metadata string
		same           bool
	}{{"10", `{"epoch":1}`, true}, {"10", "", true}, {"10", `{"epoch":2}`, false}, {"11", `{"epoch":1}`, false}} {
		if other := fingerprint(tt.size, tt.metadata); SameModel(original, other) != tt.same {
			t.Errorf("%+v: the fingerprints are %q and %q", tt, original, other)
		}
	}
}

// Browsers refuse modules, style sheets, WebAssembly and SVG images that have any other type.
func TestPackFilesGetTheTypesThatBrowsersRequire(t *testing.T) {
	for name, want := range map[string]string{
		"a.js": "text/javascript", "A.MJS": "text/javascript", "a.css": "text/css", "a.wasm": "application/wasm", "a.svg": "image/svg+xml",
		"a.json": "application/json", "a.js.png": "image/png", "a.js/b": "application/octet-stream",
	} {
		if got, _, _ := strings.Cut(webType(name), ";"); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
