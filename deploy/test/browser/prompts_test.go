//go:build real

package browser_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestTemplatesBecomePrompts has the page of a real ComfyUI turn each of its official templates into what it would queue, for
// TestConformance to compare verdicts with. It takes minutes and is done once for a ComfyUI: see `make verdicts`.
func TestTemplatesBecomePrompts(t *testing.T) {
	dir := e2e.RequirePrompts(t)
	url := e2e.ComfyUIURL(t)
	p := browser.Open(t, browser.Options{URL: url, FrontendLabel: "the ComfyUI's own"})
	p.WaitAppReady()
	names := p.OfficialTemplates()
	for _, name := range names {
		file := filepath.Join(dir, name+".json")
		if _, err := os.Stat(file); err == nil {
			continue // done before
		}
		raw := p.PromptOf(name)
		if !json.Valid(raw) {
			t.Errorf("%s: %s", name, raw)
			continue
		}
		if err := os.WriteFile(file, raw, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	fmt.Printf("prompts templates=%d\n", len(names))
}
