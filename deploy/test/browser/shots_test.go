//go:build browser

package browser_test

import (
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// sketchTake queues a small still from sketch's template, in a shot with this title.
func sketchTake(t *testing.T, ann *e2e.Client, title, prompt string) {
	t.Helper()
	graph := e2e.Graph{
		"1": {Class: "SketchImage", Inputs: map[string]any{"prompt": prompt, "width": 384, "height": 216, "seed": 1}},
		"2": {Class: "SaveImage", Inputs: map[string]any{"images": e2e.Link("1", 0), "filename_prefix": "sketch"}},
	}
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": title}}, "workshop": map[string]any{"name": title}}
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "extra_data": extra}, nil)
	allEnded(t, ann)
}

// waitForShots waits until the Film page has these headings, joined by "|".
func waitForShots(p *browser.Page, headings string) {
	p.When(`[...document.querySelectorAll(".shot h2")].map((h) => h.textContent).join("|") === "` + headings + `"`)
}

func TestShotsAreRenamedAndUploadsStartATake(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	sketchTake(t, ann, "Harbour", "A harbour at dawn")
	sketchTake(t, ann, "Harbour", "A harbour in fog, seen from the end of a long wooden pier")
	sketchTake(t, ann, "Roof", "Rain on a tin roof")

	p := deskPage(t, a, "film")
	waitForShots(p, "Harbour|Roof")
	p.WaitText("Rain on a tin roof")
	waitForTiles(p, 3)
	if rows := p.Text(`String(new Set([...document.querySelectorAll(".tile")].map((tile) => tile.getBoundingClientRect().top)).size)`); rows != "2" {
		t.Errorf("the takes of two small shots fill %s rows, want one for each shot", rows)
	}
	pressMatching(p, "^Actions for Roof$")
	pressMatching(p, "^Rename…$")
	wait(p, "dialog[open] input:focus")
	p.Type("<b>Storm")
	look(t, p, "shots-rename")
	p.Type(kb.Enter)
	waitForShots(p, "Harbour|<b>Storm")
	pressMatching(p, "^Undo$")
	waitForShots(p, "Harbour|Roof")

	chooseFilmAction(p, "Select takes")
	clickTile(p, "Take 2 · Harbour")
	pressMatching(p, "^Move…$")
	wait(p, "dialog[open] input:focus")
	p.Type("Pier")
	look(t, p, "shots-move")
	p.Type(kb.Enter)
	waitForShots(p, "Harbour|Pier|Roof")
	everywhere(t, p, "shots")

	// An upload has a thumbnail, opens in the player and starts a take.
	p.Goto(a.URL + "/user001/workshop/uploads")
	p.WaitText("Drop footage")
	p.Text(`fetch("../view?filename=sketch_00001_.png").then((r) => r.blob()).then((image) => {
		const dataTransfer = new DataTransfer();
		dataTransfer.items.add(new File([image], "plate.png"));
		return String(dispatchEvent(new DragEvent("drop", { dataTransfer })));
	})`)
	wait(p, "#stored .still img")
	everywhere(t, p, "uploads-library")
	pressMatching(p, "^Open plate.png$")
	wait(p, ".player .medium img")
	look(t, p, "uploads-player")
	pressMatching(p, "^Close$")
	waitForClosedPlayer(p)
	p.Click("^New take from this")
	wait(p, `.prompt-bar .file[title="plate.png"]`)
}
