package comfyui_test

import (
	"os"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// A disk with models is often mounted after ComfyUI has started: its folders are named
// to ComfyUI beforehand.
func TestModelsThatComeLate(t *testing.T) {
	models := t.TempDir()
	work := ""
	p := start(t, "writes", func(c *comfyui.Config) { c.ModelDirs, work = []string{models}, c.Work })
	until(t, p, "ready", ready)
	raw, err := os.ReadFile(work + "-model-paths.yaml")
	if err != nil || !strings.Contains(string(raw), `"checkpoints": "checkpoints"`) || !strings.Contains(string(raw), `"loras": "loras"`) {
		t.Errorf("ComfyUI is told %s, %v", raw, err)
	}
}
