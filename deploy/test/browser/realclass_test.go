//go:build real

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	gatewaytemplates "github.com/ahelme/comfyume/roles/gateway/templates"
)

// realClass is one class with an instructor and a participant, against a real ComfyUI.
type realClass struct {
	*classFixture
	story
	identical int // how many exported takes a plain ComfyUI reproduced
}

// TestRealClass plays a whole class in Chromium, with the browsers in Sydney and the server in UTC.
// The agent starts a real ComfyUI with its default settings plus --cpu.
func TestRealClass(t *testing.T) {
	c := &realClass{classFixture: newClassFixture(t)}
	c.list = c.classTemplates(t)
	c.agent = e2e.Start(t, e2e.Options{
		StateDir: c.folder(t, "state"), Env: []string{"TZ=UTC"},
		Args: []string{
			"--comfyui-dir", c.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t),
			"--models-dir", c.folder(t, "models"), "--templates", c.templates,
		},
	})
	c.api, c.browser = c.agent.Client("user001"), browser.NewBrowser(t)
	c.home = c.folder(t, "export/ComfyUI")
	c.signInInstructor(t)
	c.play(t, c.board,
		storyStep{"time zone", c.acceptTimeZone}, storyStep{"download", c.downloadModels},
		storyStep{"rehearse", c.rehearse}, storyStep{"GPU time", c.checkPhases}, storyStep{"slow templates", c.findSlowTemplates})
	c.play(t, c.board, c.classSteps(checkTile)...)
	c.play(t, c.board, storyStep{"faster versions", c.runFasterVersions}, storyStep{"plain ComfyUI", c.rerunInPlainComfyUI})
	fmt.Printf("class templates=%d drafts=%d overnight=%d exported=%d identical_in_plain_comfyui=%d\n",
		len(c.list), len(c.drafts), len(c.overnight), len(c.exported), c.identical)
}

// checkTile checks what the instructor saw while a job ran.
func checkTile(t *testing.T, template classTemplate, states []tileState) {
	t.Helper()
	states = slices.Compact(states)
	saw := func(what string, match func(tileState) bool) {
		t.Helper()
		if !slices.ContainsFunc(states, match) {
			t.Errorf("%s: the tile never showed %s: %+v", template.name, what, states)
		}
	}
	saw("the template's title", func(s tileState) bool { return strings.Contains(s.Text, gatewaytemplates.DefaultTitle(template.name)) })
	if template.video {
		// A model's first preview can arrive before the dashboard has been sent any stage.
		saw("a live preview, or a stage over the last poster", func(s tileState) bool { return s.Drawn == "preview" || s.Stage != "" && s.Drawn == "result" })
	} else {
		saw("a live preview", func(s tileState) bool { return s.Drawn == "preview" })
	}
	reached := 0.0
	for _, s := range states {
		if s.Percent >= 0 && s.Percent < reached {
			t.Errorf("%s: progress went back from %v%% to %v%%", template.name, reached, s.Percent)
		}
		reached = max(reached, s.Percent)
	}
}

// rerunInPlainComfyUI opens each exported workflow in a plain ComfyUI, with that ComfyUI's own
// frontend, and compares the decoded result with the take.
func (c *realClass) rerunInPlainComfyUI(t *testing.T, _ *browser.Page) {
	c.agent.Stop(t)
	plain := c.startPlainComfyUI(t, c.home)
	p := browser.Open(t, browser.Options{URL: plain.Base, FrontendLabel: "plain ComfyUI"})
	p.WaitAppReady()
	p.CloseDialogs()
	for _, name := range c.exported {
		stem := filepath.Join(c.home, "user/default/workflows/Takes", strings.TrimSuffix(name, filepath.Ext(name)))
		flow, err := os.ReadFile(stem + " (as rendered).json")
		if err != nil {
			flow = []byte(fileText(t, stem+".json"))
		}
		if !strings.Contains(string(flow), `"nodes"`) { // a prompt
			// rgthree adds its LoRA rows with a 16 ms timer, which fires before this later one.
			p.Text(fmt.Sprintf(`app.handleFile(new File([%s], "take.json", { type: "application/json" }))
				.then(() => new Promise((done) => setTimeout(done, 16, "")))`, rawjson.Quote(string(flow))))
		} else {
			p.LoadGraph(string(flow))
		}
		var queued struct {
			ID string `json:"prompt_id"`
		}
		plain.JSON(t, "POST", "/prompt", p.Text(`app.graphToPrompt().then((p) => JSON.stringify({ prompt: p.output }))`), &queued)
		got := decodedStreams(t, writeTemp(t, savedFile(t, plain, queued.ID)))
		want := decodedStreams(t, filepath.Join(c.home, "../Takes", name))
		switch {
		case got != want:
			t.Errorf("%s: plain ComfyUI made\n%sbut the take has\n%s", name, got, want)
		case filepath.Ext(name) == ".mp4" && !strings.Contains(want, ",a,"):
			t.Errorf("%s has no audio:\n%s", name, want)
		default:
			c.identical++
		}
	}
	c.screenshot(p, "plain-comfyui")
}

// savedFile waits for a job to finish and returns the one file that it saved.
func savedFile(t *testing.T, c *e2e.Client, id string) []byte {
	t.Helper()
	var history map[string]struct {
		Status  any
		Outputs map[string]struct{ Images []e2e.Image }
	}
	e2e.Until(t, classTimeout, "the job has finished", func() bool {
		c.JSON(t, "GET", "/history/"+id, nil, &history)
		return len(history) > 0
	})
	var saved []e2e.Image
	for _, output := range history[id].Outputs {
		saved = append(saved, slices.DeleteFunc(output.Images, func(f e2e.Image) bool { return f.Type == "input" })...) // Load Video's preview
	}
	if len(saved) != 1 {
		t.Fatalf("the job saved %v: %v", saved, history[id].Status)
	}
	return download(t, c, saved[0])
}
