//go:build real

package browser_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// TestRealRenting rents a machine that runs a real ComfyUI, renders a video on it and releases it.
func TestRealRenting(t *testing.T) {
	c := &realClass{classFixture: newClassFixture(t)}
	c.list = slices.DeleteFunc(c.classTemplates(t), func(template classTemplate) bool { return !template.video })[:1]
	account := rented.NewAccount(t, "--comfyui-dir", c.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t), "--models-dir", c.models)
	c.agent, c.board = startWithoutGPU(t, account, "--templates", c.templates)
	c.api, c.browser = c.agent.Client("user001"), browser.NewBrowser(t)

	turnOnRenting(t, c.board)
	name := rentOnDashboard(t, c.board, account)
	e2e.Until(t, classTimeout, "the video template can run", func() bool {
		var view struct {
			Templates []struct {
				Name string
				Runs []string
			}
		}
		c.admin(t, "/api/status", &view)
		for _, template := range view.Templates {
			if template.Name == c.list[0].name && len(template.Runs) > 0 {
				return true
			}
		}
		return false
	})
	p := c.open(t, card(t, c.agent, "user001"))
	p.Click("^Open my ComfyUI$")
	p.WaitAppReady()
	p.CloseDialogs()
	p.OpenWorkflow(c.list[0].name + ".json")
	p.WaitQuiet()
	c.runDraft(t, p, c.list[0])
	keep(p, "real-renting-video")
	p.Goto("about:blank") // the stock page keeps a processor busy
	keep(c.board, "real-renting-running")

	press(c.board, "Release "+name)
	confirm(t, c.board)
	c.board.WaitText("Deleted because it was released")
	account.RequireClean(t)
	keep(c.board, "real-renting-deleted")
	if video := requireStored(t, c.agent, c.drafts[0].take.File); !bytes.Contains(video[:min(len(video), 16)], []byte("ftyp")) {
		t.Errorf("%s is not an MP4 file", c.drafts[0].take.File.Filename)
	}
}
