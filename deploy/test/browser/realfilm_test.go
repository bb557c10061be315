//go:build real

package browser_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const stillTemplate = "flux2_klein_4b_text_to_image"

var realFilmTemplates = filmTemplates{
	still: stillTemplate, imageToVideo: officialTemplate, textToVideo: distilledTemplate,
	frames: 25, models: []string{"ltx-2-19b-distilled", "flux-2-klein"},
}

// TestRealFilm plays the participant's story with a real ComfyUI, and then reproduces every take in a plain one.
func TestRealFilm(t *testing.T) {
	c := &realClass{classFixture: newClassFixture(t)}
	runTool(t, c.python, filepath.Join(tinyTemplates, "write_templates.py"), c.templates, c.modelHub, "--official", officialTemplate+".json")
	runTool(t, "cp", "-R", c.models, filepath.Join(c.root, "models"))
	c.agent = e2e.Start(t, e2e.Options{
		StateDir: c.folder(t, "state"),
		Args: []string{
			"--comfyui-dir", c.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t),
			"--models-dir", c.folder(t, "models"), "--templates", c.templates,
		},
	})
	c.home = c.folder(t, "export/ComfyUI")
	waitForNode(t, c.agent.Client("user001"), "LTXVImgToVideoInplace")
	f := newFilmStory(t, &c.story, realFilmTemplates)
	f.play(t, f.desk, append(f.shootingSteps(), storyStep{"export takes", f.exportTakes})...)
	f.play(t, f.desk, append(f.editingSteps(), storyStep{"plain ComfyUI", c.rerunInPlainComfyUI})...)
	fmt.Printf("film clicks_still=%d clicks_video=%d clicks_variations=%d clicks_next_shot=%d exported=%d identical_in_plain_comfyui=%d\n",
		f.clicks["still"], f.clicks["video"], f.clicks["variations"], f.clicks["next"], len(c.exported), c.identical)
}

func (f *filmStory) fetch(t *testing.T, path string) []byte {
	t.Helper()
	code, _, content, err := f.api.Do("GET", path, nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("%s answered %d, %v", path, code, err)
	}
	return content
}

func (f *filmStory) exportTakes(t *testing.T, _ *browser.Page) {
	if f.exported = unpack(t, f.fetch(t, "/workshop/takes/home.zip"), f.home); len(f.exported) != len(f.seen) {
		t.Errorf("exported %q, want %d takes", f.exported, len(f.seen))
	}
}
