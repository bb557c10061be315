//go:build browser

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// pasteShots adds shots, and waits until the prompt bar has the first.
func pasteShots(p *browser.Page, list string, n int) {
	p.Click("^Paste a shot list$")
	p.Type(list)
	p.Click(fmt.Sprintf("^Add %d shots$", n))
	wait(p, ".shot[aria-current=true]")
	waitForBar(p)
}

func TestUnsentPromptIsKeptUntilSignOut(t *testing.T) {
	t.Parallel()
	a, _, p := emptyFilm(t)
	pasteShots(p, "Harbour: Boats drift\rPier: Gulls take off", 2)
	chooseTemplate(p, "sketch_image_to_video")
	p.Click("^Queue shots$")
	p.WaitText("Make a still for each shot first")
	becomes(t, p, `getComputedStyle(document.querySelector("dialog [data-yes]")).cursor`, "not-allowed")
	p.Click("^Cancel$")
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Unsent fog")
	p.Type(kb.Escape)
	becomes(t, p, barPrompt, "Unsent fog")
	p.Reload()
	waitForBar(p)
	becomes(t, p, barPrompt, "Unsent fog")
	selectShot(p, "Pier")
	becomes(t, p, barPrompt, "Pier: Gulls take off")
	selectShot(p, "Harbour")
	becomes(t, p, barPrompt, "Unsent fog")

	p.Goto(a.URL + "/logout")
	p.Submit()
	p.WaitText("You're signed out")
	if left := p.Text(kept); left != "{}{}" {
		t.Errorf("the browser keeps %s", left)
	}
	p.Goto(a.URL + "/login")
	p.FillSignIn()
	waitForBar(p) // Film was used last.
	selectShot(p, "Harbour")
	becomes(t, p, barPrompt, "Harbour: Boats drift")
}

func TestSignOutClearsUnsentPromptsOverPlainHTTP(t *testing.T) {
	t.Parallel()
	a, _, _ := emptyFilm(t)
	address := proxyTo(t, a, overPlainHTTP)
	p := browser.Open(t, browser.Options{URL: address + "/user001/workshop/film", User: "user001", Password: a.Client("user001").Pass, FrontendLabel: "film"})
	p.Screen(1440, 900, false)
	pasteShots(p, "Harbour: Boats drift\rPier: Gulls take off", 2)
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Unsent fog")
	becomes(t, p, "String(("+kept+`).includes("Unsent fog"))`, "true")
	p.Goto(address + "/user001/")
	p.WaitAppReady()
	p.LoadGraph(strings.ReplaceAll(coreGraph(4), "tour", "Unsaved rain"))
	hasWorkflow := func() bool { return strings.Contains(p.Read(inDatabases), "Unsaved rain") }
	e2e.Until(t, 2*time.Minute, "the frontend keeps the workflow", hasWorkflow)
	p.Goto(address + "/logout")
	p.Submit()
	p.WaitText("You're signed out")
	becomes(t, p, kept, "{}{}")
	e2e.Until(t, 2*time.Minute, "the workflow is deleted", func() bool { return !hasWorkflow() })
}

func TestEachShotKeepsItsUnsentSettingsAndItsPlan(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	upload(t, ann, nil, "first.png", photo(t, 0))
	upload(t, ann, nil, "second.png", photo(t, 1))
	pasteShots(p, "Harbour: Boats drift\rPier: Gulls take off", 2)
	chooseTemplate(p, "sketch_image_to_video")
	chooseInput(p, "first.png")
	setDraft(p, true)
	p.Text(`for (const [name, value] of [["seconds", 1], ["count", 3]]) {
		const input = Object.assign(document.querySelector(".prompt-bar [name=" + name + "]"), { value });
		for (const type of ["input", "change"]) input.dispatchEvent(new Event(type, { bubbles: true }));
	} ""`)
	const settings = `[...document.querySelectorAll(".quick :is([type=number], :checked:not(option), [name=count])")].map((e) => e.checked ? e.name : e.value).concat(document.querySelector(".prompt-bar .file")?.title).join()`
	selectShot(p, "Pier")
	chooseTemplate(p, "sketch_text_to_image")
	selectShot(p, "Harbour")
	becomes(t, p, settings, "3,draft,1,first.png")
	p.Reload()
	waitForBar(p)
	becomes(t, p, settings, "3,draft,1,first.png")

	selectShot(p, "Pier")
	p.ClickOn(".prompt-bar .text textarea", 1)
	typePrompt(p, "An empty jetty")
	p.Click("^Queue shots$")
	becomes(t, p, `document.querySelector(".dialog li:last-child p")?.textContent ?? ""`, "An empty jetty")
	p.Click("^Cancel$")
	queueFromBar(p)
	wait(p, `.shot-prompt[title="Planned as: Pier: Gulls take off"]`)
}

func TestNewTakesFollowTheFormatAndTheNextShotKeepsItsSettings(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	board := instructor(t, a)
	showPage(board, "plan")
	chooseFrom(board, "Manage course", "Class defaults")
	setField(board, "Film shape", "1:1")
	setField(board, "Frame rate", "25")
	setField(board, "First page", "comfyui")
	confirm(t, board)
	board.WaitText("Films are 1:1 at 25 fps by default. Participants start on the ComfyUI page.")
	board.Goto(link(t, a, "user002"))
	board.WaitText("Open my ComfyUI")

	// Sketch's model has a fixed frame rate.
	const settings = `[` + barPrompt + `, ...["width", "height", "frames"].map((name) => document.querySelector(".prompt-bar [name=" + name + "]")?.value)]`
	p.Reload()
	p.WaitText("1:1 · 25 fps")
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Rain")
	becomes(t, p, settings, "Rain,288,288,48")
	p.ClickOn(".film-head .format", 1)
	setField(p, "Shape", "4:3")
	confirm(t, p)
	becomes(t, p, settings, "Rain,320,240,48")

	chooseShape(p, "9:16")
	p.ClickOn(".prompt-bar [name=seconds]", 3)
	p.Type("0.5")
	const chosen = "Rain,224,384,12"
	becomes(t, p, settings, chosen)
	queueFromBar(p)
	waitForTakes(t, ann, 1)
	p.Reload()
	clickTile(p, "Take 1")
	p.Click("^Continue from last frame$")
	wait(p, `.prompt-bar .file[title^="Last frame"]`)
	becomes(t, p, settings, chosen)
	queueFromBar(p)
	waitForTakes(t, ann, 2)
	var history map[string]struct{ Prompt []json.RawMessage }
	ann.JSON(t, "GET", "/history", nil, &history)
	for _, job := range history {
		for _, value := range []string{`"Rain"`, `"width":224`, `"height":384`, `"length":12`} {
			if !bytes.Contains(job.Prompt[2], []byte(value)) {
				t.Errorf("a job lacks %s: %s", value, job.Prompt[2])
			}
		}
	}
	p.WaitText("2 shots")
	p.Click("^New shot$")
	becomes(t, p, settings, chosen)
}

func TestReferencesComeFirstInAPicker(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	for i, name := range []string{"keeper.png", "newer.png"} {
		var content bytes.Buffer
		if err := png.Encode(&content, image.NewGray(image.Rect(0, 0, 32+i, 32))); err != nil {
			t.Fatal(err)
		}
		upload(t, ann, nil, name, content.Bytes())
	}
	p.Goto(a.URL + "/user001/workshop/uploads")
	p.ClickOn(`[aria-label="Open keeper.png"]`, 1)
	p.Click("^Save as reference$")
	wait(p, ".dialog [name=reference]:focus")
	p.Type("Keeper\r")
	p.WaitText("Saved Keeper as a reference")
	closePlayer(p)
	p.ClickOn(`[aria-label="New take from this: newer.png"]`, 1)
	wait(p, `.prompt-bar .file[title="newer.png"]`)
	p.ClickOn(".prompt-bar .file", 1)
	becomes(t, p, `[...document.querySelectorAll(".picker .tiles button")].map((tile) => tile.title)`, "Keeper,newer.png")

	p.Screen(1280, 800, true)
	p.Click("^References$")
	wait(p, `[aria-label="Edit Keeper"]`)
	keep(p, "references-with-a-start-image")
	press(p, "Edit Keeper")
	p.Click("^Remove reference$")
	p.WaitText("Removed the reference Keeper.")
}

func TestQueueingSeveralShotsStopsAtAQuota(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	instruct(t, a, "queue", "pause")
	instruct(t, a, "queue", "quota", "user001", "--queued=2")
	pasteShots(p, "Boats\rGulls\rFog", 3)
	chooseTemplate(p, "sketch_text_to_image")
	p.Click("^Queue shots$")
	p.Click("^Queue 3 takes$")
	p.WaitText("Queued 2 of 3.")
	becomes(t, p, `document.querySelectorAll("[data-job=waiting]").length`, "2")
	keep(p, "queue-shots-quota")
	becomes(t, p, `[...document.querySelectorAll("dialog [type=checkbox]")].map((box) => box.checked && (box.disabled ? "queued" : "selected"))`, "queued,queued,selected")

	instruct(t, a, "queue", "resume")
	allEnded(t, ann)
	p.Click("^Queue 1 take$")
	waitForNoDialog(t, p)
	got := ""
	for _, take := range waitForTakes(t, ann, 3) {
		got += take.ShotTitle + ":" + take.Prompt + " "
	}
	if want := "Fog:Fog Gulls:Gulls Boats:Boats "; got != want {
		t.Errorf("the takes are %q, want %q", got, want)
	}
}
