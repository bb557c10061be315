//go:build browser

package browser_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// classSteps returns the steps from the first job to the export. checkTile gets what the instructor saw of each job.
func (c *story) classSteps(checkTile func(*testing.T, classTemplate, []tileState)) []storyStep {
	return []storyStep{
		{"run", func(t *testing.T, board *browser.Page) { c.runTemplates(t, board, checkTile) }},
		{"watch", c.playOnDashboard},
		{"compare", c.compare},
		{"overnight", c.renderOvernight},
		{"export", c.export},
	}
}

// editScript enters a prompt and a seed in the open workflow, and returns the prompt box's old text.
const editScript = `((prompt, seed) => {
	const editable = app.rootGraph.nodes.filter((n) => n.mode === 0 && !n.type.includes("Note"))
		.flatMap((n) => (n.widgets ?? []).filter((w) => !n.inputs.some((i) => i.widget?.name === w.name && i.link != null)));
	const box = editable.find((w) => w.type === "customtext");
	const before = String((box.element ?? box).value);
	const named = (name) => editable.find((w) => w.name === name);
	for (const [widget, value] of [[box, prompt], [named("noise_seed") ?? named("seed"), seed]]) {
		widget.value = value;
		widget.callback?.(value);
	}
	app.extensionManager.command.execute("Comfy.Canvas.FitView");
	return before;
})(%q, %s)`

// recordScript records each change of the participant's tile on the dashboard.
const recordScript = `(() => {
	window.recorded = [];
	window.recorder = new MutationObserver(() => {
		const tile = document.querySelector(%q);
		recorded.push({
			drawn: tile.querySelector("canvas")?.dataset.drawn ?? "", text: tile.innerText,
			stage: tile.querySelector(".tile-stage")?.textContent ?? "",
			percent: Number(tile.querySelector(".progress[aria-valuenow]")?.getAttribute("aria-valuenow") ?? -1),
		});
	});
	recorder.observe(document.querySelector("main"), { subtree: true, childList: true, attributes: true, characterData: true });
	return "";
})()`

// tileState is one record of recordScript.
type tileState struct {
	Drawn, Text, Stage string
	Percent            float64 // -1 if the tile has no progress bar
}

// tile returns the selector of the participant's tile on the dashboard.
func (c *story) tile() string { return fmt.Sprintf(`[id="tile-%s"]`, c.api.User) }

func (c *story) runTemplates(t *testing.T, board *browser.Page, checkTile func(*testing.T, classTemplate, []tileState)) {
	board.ClickOn(`a[href="#class"]`, 1)
	wait(board, c.tile())
	p := c.open(t, card(t, c.agent, c.api.User))
	c.screenshot(p, "card")
	p.Click("^Open ComfyUI instead$")
	p.WaitAppReady()
	p.CloseDialogs()
	for _, template := range c.list {
		p.OpenWorkflow(template.name + ".json")
		p.WaitQuiet()
		board.Text(fmt.Sprintf(recordScript, c.tile()))
		c.runDraft(t, p, template)
		c.screenshot(p, "run-"+template.name)
		waitFor(t, board, "the wall shows the result", fmt.Sprintf(
			`document.querySelector('%s canvas[data-drawn="result"]') && !document.querySelector('%[1]s .progress')`, c.tile()))
		c.screenshot(board, "wall-"+template.name)
		checkTile(t, template, readJSON[[]tileState](t, board, "(recorder.disconnect(), recorded)"))
	}
	c.runDraft(t, p, c.list[len(c.list)-1]) // A second take of the last shot, for Compare.
}

// runDraft changes the open template's prompt and seed, presses Run, and checks the take's facts.
func (c *story) runDraft(t *testing.T, p *browser.Page, template classTemplate) {
	t.Helper()
	n := len(c.drafts) + 1
	d := draft{classTemplate: template, prompt: fmt.Sprintf("Ferry %d crosses the harbour at dawn", n), seed: strconv.Itoa(7000 + n)}
	if before := p.Text(fmt.Sprintf(editScript, d.prompt, d.seed)); len(strings.Fields(before)) < 5 {
		t.Errorf("%s: the prompt box showed %q", template.name, before)
	}
	finished := p.Frames().Types["execution_success"]
	p.QueueByButton()
	p.WaitFrame("execution_success", finished+1)
	e2e.Until(t, classTimeout, template.name+" has made a take", func() bool {
		if takes := c.takes(t); len(takes) == n {
			d.take = takes[0]
		}
		return d.take.N > 0
	})
	if d.take.Seed != d.seed || d.take.Prompt != d.prompt || d.take.Shot != template.name || template.video && !d.take.Poster {
		t.Errorf("got take %+v; want seed %s, prompt %q, shot %s, and a poster for a video", d.take, d.seed, d.prompt, template.name)
	}
	p.WaitQuiet()
	c.drafts = append(c.drafts, d)
}

func (c *story) playOnDashboard(t *testing.T, board *browser.Page) {
	board.ClickOn(c.tile(), 1)
	waitFor(t, board, "every result has a poster",
		fmt.Sprintf(`[...document.querySelectorAll("#panel .take img")].filter((i) => i.naturalWidth).length === %d`, len(c.drafts)))
	c.screenshot(board, "dashboard-results")
	board.ClickOn("#panel li:first-child .take", 1)
	waitFor(t, board, "the video has loaded", `document.querySelector(".player video")?.readyState >= 2`)
	board.ClickOn(`.player [aria-label="Play"]`, 1)
	c.waitForPlayback(t, board, ".player video")
	c.screenshot(board, "dashboard-player")
	board.ClickOn(`.player [aria-label="Close"]`, 1)
	board.ClickOn(`#panel [aria-label="Close"]`, 1)
}

func (c *story) compare(t *testing.T, _ *browser.Page) {
	a, b := c.drafts[len(c.drafts)-1], c.drafts[len(c.drafts)-2]
	p := c.open(t, c.api.Base+"/workshop/film")
	p.WaitText(fmt.Sprint(len(c.list), " shot"))
	p.WaitQuiet()
	c.screenshot(p, "film")
	clickTile(p, fmt.Sprint("Take ", a.take.N))
	p.ClickOn(".player .comparer", 1)
	for _, text := range []string{"A " + a.seed, "B " + b.seed, "Prompt"} {
		p.WaitText(text)
	}
	c.screenshot(p, "compare")
	p.Type(kb.Escape)
}
