//go:build browser

package browser_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// An image sequence is one tile on the Film page, and is downloaded, removed and restored whole.
func TestImageSequenceOnTheFilmPage(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	for _, job := range []struct {
		prefix string
		images int
	}{{"sh010/beauty/plate", 24}, {"look", 4}} {
		g := e2e.Inverted(0x203040*job.images%0xffffff, 64, job.prefix)
		g["1"].Inputs["batch_size"] = job.images
		workflow := map[string]any{"workflow": map[string]any{"id": "8f0e9ad0-1d1c-4a3a-9d2b-0c8a3f1f2a02"}}
		ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": g, "extra_data": map[string]any{"extra_pnginfo": workflow}}, nil)
		allEnded(t, ann)
	}

	p := browser.Open(t, browser.Options{URL: card(t, a, "user001"), FrontendLabel: "sequence"})
	p.Click("^Open my film$")
	p.ClickOn(".rest", 1)
	waitForTiles(p, 5)
	for _, words := range []string{"24 frames", "Take 5"} {
		p.WaitText(words)
	}
	look(t, p, "sequence-grid")

	clickInView(p, `.tile .picture[title^="Take 1"]`)
	p.WaitText("Image sequence of 24 frames")
	look(t, p, "sequence-player")
	download := p.Text(`fetch(document.querySelector(".player .getter").href).then((r) => r.text())`)
	for _, frame := range []string{"001 plate/sh010/beauty/plate_00001.png", "001 plate/sh010/beauty/plate_00024.png"} {
		if !strings.Contains(download, frame) {
			t.Errorf("the download lacks %s", frame)
		}
	}
	escapePlayer(p)
	p.Type(kb.Delete)
	p.WaitText("1 take deleted.")
	waitForTiles(p, 4)
	p.Click("^Undo$")
	p.WaitText("24 frames")
}
