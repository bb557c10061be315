//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	chosenWorkflow = `document.querySelector(".prompt-bar .template .cut").textContent`
	canvasTabName  = `app.extensionManager.workflow.activeWorkflow.filename`
	canvasFilm     = `document.querySelector("#workshop .destination select")?.selectedOptions[0]?.text`
	canvasPrefix   = `(app.rootGraph ?? app.graph).nodes.find((n) => n.type.startsWith("Save")).widgets[0].value`
)

// saveVariant saves a template as "Look", with another file name for its results.
func saveVariant(t *testing.T, c *e2e.Client, template, prefix string) {
	t.Helper()
	var flow json.RawMessage
	c.JSON(t, "GET", "/api/workflow_templates/workshop/"+template+".json", nil, &flow)
	c.JSON(t, "POST", "/userdata/workflows%2FLook.json", json.RawMessage(strings.Replace(string(flow), `["sketch"`, `["`+prefix+`"`, 1)), nil)
}

func TestFilmSaysThatItReplacesAFixedSeed(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	var flow json.RawMessage
	ann.JSON(t, "GET", "/api/workflow_templates/workshop/sketch_text_to_video.json", nil, &flow)
	ann.JSON(t, "POST", "/userdata/workflows%2FLook.json", json.RawMessage(strings.ReplaceAll(string(flow), `"randomize"`, `"fixed"`)), nil)
	chooseTemplate(p, "workflows/Look")
	p.WaitText("has a fixed seed, but Film gives each take a new one. To keep a seed, enter it under More settings.")
	keep(p, "fixed-seed")
	press(p, "More settings")
	p.ClickOn(".prompt-bar [name=seed]", 1)
	p.Type("7\t")
	p.When(`!document.querySelector(".bar-notes").textContent.includes("fixed seed")`)
}

// wantNewestTake waits for n takes, and checks the newest one's file name, which shows the workflow that made it.
func wantNewestTake(t *testing.T, c *e2e.Client, n int, prefix string, draft bool) string {
	t.Helper()
	var take struct {
		File  struct{ Filename string }
		Draft bool
	}
	id := waitForTakes(t, c, n)[0].ID
	c.JSON(t, "GET", "/workshop/takes/"+id, nil, &take)
	if !strings.HasPrefix(take.File.Filename, prefix) || take.Draft != draft {
		t.Errorf("take %d is %+v, want the prefix %s and draft = %t", n, take, prefix, draft)
	}
	return id
}

func selectOption(p *browser.Page, selector, text string) {
	p.Text(fmt.Sprintf(`{ const list = document.querySelector(%q);
		list.value = [...list.options].find((option) => option.text === %q).value;
		String(list.dispatchEvent(new Event("change", { bubbles: true }))) }`, selector, text))
}

func TestSavedWorkflowCarriesForward(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed: continuing a take was not tested")
	}
	a, ann, p := emptyFilm(t)
	queue := func(prompt string) {
		typePrompt(p, prompt)
		queueFromBar(p)
	}
	continueFrom := func(take string) {
		clickTile(p, take)
		p.Click("^Continue from last frame$")
		wait(p, fmt.Sprintf(`.prompt-bar:not([aria-busy]) .file[title$=%q]`, take))
	}
	saveVariant(t, ann, "sketch_text_to_video", "one")
	chooseTemplate(p, "workflows/Look")
	setDraft(p, true)
	queue("Boats")
	wantNewestTake(t, ann, 1, "one", true)
	continueFrom("Take 1 · Boats")
	p.WaitText("your changes to it won't apply")

	saveVariant(t, ann, "sketch_image_to_video", "two")
	chooseTemplate(p, "workflows/Look")
	queue("Gulls")
	wantNewestTake(t, ann, 2, "two", true)
	p.ClickOn(".prompt-bar .template", 1)
	p.WaitText("Same as Take 1")
	p.WaitText("Video from an image · Today")
	look(t, p, "chooser")
	p.ClickOn(".prompt-bar .template", 1)

	// The bar follows a save, but a continued take keeps its own version.
	saveVariant(t, ann, "sketch_text_to_video", "three")
	wait(p, ".prompt-bar .files:empty")
	continueFrom("Take 1 · Gulls")
	becomes(t, p, chosenWorkflow, "Same as Take 1 of Gulls")
	queue("Ferry")
	ferry := wantNewestTake(t, ann, 3, "two", true)

	// Render in full includes a chosen draft that the edited cut lacks, but not the unchosen one that the cut continues from.
	ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{waitForTakes(t, ann, 3)[1].ID}}, nil)
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{ferry}, "mark": "star"}, nil)
	p.WaitText("1 chosen")
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Render in full…")
	p.WaitText("Render 2 drafts in full")
	p.WaitText("It continues from Take 1 · Boats, which stays a draft")
	p.Click("^Render tonight$")
	p.WaitText("Queued 2 full renders")

	// A new film starts with the last settings. Deleting the old one cancels only its own jobs.
	instruct(t, a, "queue", "pause")
	chooseTemplate(p, "workflows/Look")
	queue("Cancelled")
	p.ClickOn(".film-title", 1)
	p.Click("^New film")
	wait(p, "dialog [name=title]:focus")
	p.Type("Advert\r")
	wait(p, ".first [data-template]")
	waitForBar(p)
	p.ClickOn(".prompt-bar [name=prompt]", 1)
	queue("Bottle")
	p.Goto(a.URL + "/user001/workshop/film?film=first")
	waitForBar(p)
	p.ClickOn(".film-title", 1)
	p.Click("^Delete…")
	p.WaitText("Cancel its 1 waiting job and 2 overnight renders")
	p.Click("^Delete film$")
	p.WaitText("Deleted Untitled film")
	becomes(t, p, `document.querySelectorAll("[data-job]").length`, "1")
	instruct(t, a, "queue", "resume")
	wantNewestTake(t, ann, 4, "three", true)

	ann.JSON(t, "POST", "/userdata/workflows%2FLook.json/move/workflows%2FRenamed.json", nil, nil)
	p.WaitText("“Look” was renamed or deleted")
	chooseTemplate(p, "workflows/Renamed")
	becomes(t, p, barPrompt, "Bottle")
}

func TestFilmAndComfyUIShareTwoTabs(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			a, b := start(t, version), browser.NewBrowser(t)
			ann, address := a.Client("user001"), a.URL+"/user001/workshop/film"
			p := browser.Open(t, browser.Options{URL: address, User: "user001", Password: ann.Pass, Browser: b, ReducedMotion: true})
			waitForBar(p)
			chooseTemplate(p, "sketch_text_to_image")
			typePrompt(p, "Boats")
			queueFromBar(p)
			wantNewestTake(t, ann, 1, "sketch", false)

			clickTile(p, "Take 1 · Boats")
			p.ClickDuring("^Open in ComfyUI$", func() { // The picture arrives during the click.
				p.Text(`document.querySelectorAll("dialog img").forEach((image) => image.dispatchEvent(new Event("load"))), ""`)
			})
			p.WaitAppReady()
			becomes(t, p, canvasTabName, "Boats take 1")
			e2e.Until(t, time.Minute, "no dialog", func() bool { return p.DialogText() == "" })
			p.Text(canvasPrefix + ` = "edited"`)
			p.QueueByButton()
			wantNewestTake(t, ann, 2, "edited", false)
			p.WaitText("› Boats")
			keep(p, "destination-"+version)

			// Only the canvas can convert this workflow. It opens in the same tab, and Film's closes.
			saveVariant(t, ann, "sketch_text_to_image", "year%date:yyyy%")
			p.Text(`window.sameLoad = "yes"`)
			p.Click("^My film$")
			film := b.Window(t, browser.Options{URL: address})
			chooseTemplate(film, "workflows/Look")
			film.WaitText("Run it once in ComfyUI")
			film.Text(`setTimeout(() => document.querySelector(".prompt-bar .trouble a").click()), ""`)
			b.WaitTabs(t, address, 0)
			becomes(t, p, canvasTabName+" + window.sameLoad", "Lookyes")
			becomes(t, p, `JSON.stringify(app.extensionManager.workflow.getWorkflowByPath("workflows/Boats take 1.json").activeState).includes("edited")`, "true")

			var second struct{ ID string }
			ann.JSON(t, "POST", "/workshop/films", map[string]string{"title": "Advert"}, &second)
			wait(p, "#workshop .destination select:enabled")
			selectOption(p, "#workshop .destination select", "Advert")
			p.QueueByButton()
			wantNewestTake(t, ann, 3, "year2", false)
			becomes(t, p, canvasFilm, "Advert")
			p.Click("^My film$")
			film = b.Window(t, browser.Options{URL: address + "?film=" + second.ID})
			wait(film, `.tile .picture[title^="Take 1 · Look"]`)
			chooseTemplate(film, "workflows/Look")
			typePrompt(film, "Bottle")
			queueFromBar(film)
			wantNewestTake(t, ann, 4, "year2", false)

			// A tab that the participant opened stays open, and a take returns to its own film.
			first := browser.Open(t, browser.Options{URL: address + "?film=first", Browser: b})
			openFirstTake := func() {
				first.BringToFront()
				clickTile(first, "Take 1 · Boats")
				first.Click("^Open in ComfyUI$")
				first.WaitText("Opened in your ComfyUI tab")
				p.BringToFront()
			}
			openFirstTake()
			becomes(t, p, canvasTabName, "Boats take 1 (2)")
			becomes(t, p, canvasFilm, "Untitled film")
			p.ClickTab("Look")
			becomes(t, p, canvasFilm, "Advert")
			openFirstTake()
			becomes(t, p, canvasTabName, "Boats take 1 (2)")
			b.WaitTabs(t, address, 2)
			p.SaveWorkflow("Dolly")
			p.Text(canvasPrefix + ` = "dolly"`)
			p.QueueByButton()
			if got := waitForTakes(t, ann, 5)[0].ShotTitle; got != "Boats" {
				t.Errorf("after saving, the take is in %s", got)
			}
		})
	}
}
