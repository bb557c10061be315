package comfyui

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestV1SharedModelsAreSearchedLastAndPersonalOnesNever(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"shared/unet/a.safetensors", "shared/vae/b.safetensors", "vae/c.safetensors", "user/user001/loras/d.safetensors"} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	text, err := modelPaths("/work/datasets", []string{dir})
	for _, line := range []string{
		`"diffusion_models": "diffusion_models\nshared/diffusion_models\nshared/unet"`, `"vae": "vae\nshared/vae"`, `"loras": "loras\nshared/loras"`,
	} {
		if !strings.Contains(string(text), line) {
			t.Errorf("%s is missing from\n%s\n%v", line, text, err)
		}
	}
	if strings.Contains(string(text), `"user`) || strings.Contains(string(text), `"shared"`) {
		t.Errorf("v1's folders are listed as model types:\n%s", text)
	}
	want := []Model{{"diffusion_models", "a.safetensors", 0}, {"vae", "c.safetensors", 0}, {"vae", "b.safetensors", 0}}
	if got, err := Models([]string{dir}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
}
