//go:build browser

package browser_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestFailedJobStaysOnTheFilmPage(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	fail := func(name, mode string) {
		t.Helper()
		graph := map[string]any{
			"1": map[string]any{"class_type": "EmptyImage", "inputs": map[string]any{"width": 16, "height": 16, "batch_size": 1, "color": 0}},
			"2": map[string]any{"class_type": "SketchFail", "inputs": map[string]any{"image": e2e.Link("1", 0), "mode": mode}},
			"9": map[string]any{"class_type": "SaveImage", "inputs": map[string]any{"images": e2e.Link("2", 0), "filename_prefix": "a"}},
		}
		ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "extra_data": map[string]any{"workshop": map[string]string{"name": name}}}, nil)
	}
	p := deskPage(t, a, "film")
	p.WaitText("What is your first shot?")
	checkRepeatedClicks(t, p)
	fail("Shot <3> rooftop", "raise")
	p.WaitText("Shot <3> rooftop")
	p.WaitText("The SketchFail node reported an error.")
	p.WaitText("Simulated failure from SketchFail.")
	fail("Harbour wide", "oom")
	allEnded(t, ann)

	p = deskPage(t, a, "film") // another device
	for _, text := range []string{"Shot <3> rooftop", "Harbour wide", "The GPU ran out of memory (sketch CPU"} {
		p.WaitText(text)
	}
	everywhere(t, p, "film-failed")
	rows := func(want string) {
		t.Helper()
		e2e.Until(t, time.Minute, want+" failures are shown", func() bool {
			return p.Read(`String(document.querySelectorAll("[data-job=failed]").length)`) == want
		})
	}
	press(p, "Dismiss Harbour wide")
	rows("1")

	instruct(t, a, "queue", "pause")
	press(p, "Retry Shot <3> rooftop")
	rows("0")
	wait(p, `[data-job=waiting] [aria-label="Cancel 1 take of Shot <3> rooftop"]`)
}

func TestEditAndRetryRunsTheChosenPrompt(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	upload(t, ann, nil, "corrupt.png", []byte("\x89PNG\r\n\x1a\n and no more"))
	upload(t, ann, nil, "pier.png", photo(t, 0))
	const failed = `document.querySelectorAll("[data-job=failed]").length`
	chooseTemplate(p, "sketch_image_to_video")
	typePrompt(p, "Fog")
	chooseInput(p, "corrupt.png")
	p.Text(`Object.assign(document.querySelector(".prompt-bar [name=count]"), { value: 2 }).dispatchEvent(new Event("change")), ""`)
	queueFromBar(p)
	becomes(t, p, failed, "2")
	p.ClickOn(".prompt-bar .text textarea", 1)
	typePrompt(p, "Rain")
	queueFromBar(p)
	becomes(t, p, failed, "4")
	p.ClickOn(".prompt-bar .text textarea", 1)
	typePrompt(p, "Half a sen")

	p.Text(`[...document.querySelectorAll("[aria-label='Edit and retry']")].at(-1).click(), ""`)
	becomes(t, p, barPrompt, "Fog")
	p.WaitText("Your unsent prompt will return")
	chooseInput(p, "pier.png")
	const askAsSignOut = `new Promise((resolve) => Object.assign(new BroadcastChannel("workshop.sign-out"), {
		onmessage: ({ data }) => resolve(String(data.unsaved)),
	}).postMessage({ asking: true }))`
	if listed := p.Text(askAsSignOut); !strings.Contains(listed, "Half a sen") {
		t.Errorf("signing out would only warn of %q", listed)
	}
	queueFromBar(p)
	becomes(t, p, barPrompt, "Half a sen")
	becomes(t, p, failed, "2")
	for _, take := range waitForTakes(t, ann, 2) {
		if !strings.HasPrefix(take.Prompt, "Fog") {
			t.Errorf("a retry has the prompt %q", take.Prompt)
		}
	}
}

func TestCancelledPromptCanBeEdited(t *testing.T) {
	t.Parallel()
	a, _, p := emptyFilm(t)
	instruct(t, a, "queue", "pause")
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Fog on the pier")
	queueFromBar(p)
	wait(p, "[data-job=waiting]")
	chooseFilmAction(p, "Cancel all waiting")
	p.When(`!document.querySelector("[data-job]")`)
	p.ClickOn(".prompt-bar .text textarea", 1)
	typePrompt(p, "Rain")

	chooseFilmAction(p, "Show jobs you cancelled")
	wait(p, "[data-job=failed]")
	clickInView(p, "[data-job=failed] .note")
	p.When(`document.querySelector("dialog[open]")?.textContent.includes("Fog on the pier")`)
	if text := p.Text(`document.querySelector("dialog[open]").textContent`); strings.Contains(text, "Filename prefix") {
		t.Errorf("the details show more than the prompt: %s", text)
	}
	look(t, p, "film-cancelled-prompt")
	closeDialog(t, p)
	press(p, "Edit and retry")
	becomes(t, p, barPrompt, "Fog on the pier")
	queueFromBar(p)
	wait(p, "[data-job=waiting]")
	p.When(`!document.querySelector("[data-job=failed]")`)
}
