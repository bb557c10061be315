//go:build real

package browser_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	gatewaytemplates "github.com/ahelme/comfyume/roles/gateway/templates"
)

// The steps of TestRealClass during the class.

// editScript enters a prompt and a seed in the open workflow, and returns the prompt box's old text.
const editScript = `((prompt, seed) => {
	const editable = app.rootGraph.nodes.filter((n) => n.mode === 0 && !n.type.includes("Note"))
		.flatMap((n) => (n.widgets ?? []).filter((w) => !n.inputs.some((i) => i.widget?.name === w.name && i.link != null)));
	const box = editable.find((w) => w.type === "customtext");
	const before = String((box.element ?? box).value);
	for (const [widget, value] of [[box, prompt], [editable.find((w) => w.name === "noise_seed"), seed]]) {
		widget.value = value;
		widget.callback?.(value);
	}
	app.extensionManager.command.execute("Comfy.Canvas.FitView");
	return before;
})(%q, %s)`

// recordScript records each change of the participant's tile on the dashboard.
const recordScript = `(() => {
	window.recorder?.disconnect();
	window.recorded = [];
	window.recorder = new MutationObserver(() => {
		const tile = document.getElementById("tile-user001");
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

func (c *realClass) runTemplates(t *testing.T) {
	board := c.board.In(t)
	board.ClickOn(`a[href="#class"]`, 1)
	wait(board, "#tile-user001")
	p := c.open(t, card(t, c.agent, "user001"))
	c.screenshot(p, "card")
	p.Click("^Open my ComfyUI$")
	p.WaitAppReady()
	p.CloseDialogs()
	for _, template := range c.list {
		p.OpenWorkflow(template.name + ".json")
		p.WaitQuiet()
		board.Text(recordScript)
		c.runDraft(t, p, template)
		c.screenshot(p, "run-"+template.name)
		waitFor(t, board, "the wall shows the result",
			`document.querySelector('#tile-user001 canvas[data-drawn="result"]') && !document.querySelector("#tile-user001 .progress")`)
		c.screenshot(board, "wall-"+template.name)
		checkTile(t, template, readJSON[[]tileState](t, board, "recorded"))
	}
	c.runDraft(t, p, c.list[len(c.list)-1]) // A second take of the last shot, for Compare.
}

// runDraft changes the open template's prompt and seed, presses Run, and checks the take's facts.
func (c *realClass) runDraft(t *testing.T, p *browser.Page, template classTemplate) {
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
		saw("a stage over the last poster", func(s tileState) bool { return s.Stage != "" && s.Drawn == "result" })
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

func (c *realClass) playOnDashboard(t *testing.T) {
	board := c.board.In(t)
	board.ClickOn("#tile-user001", 1)
	waitFor(t, board, "every result has a poster",
		fmt.Sprintf(`[...document.querySelectorAll("#panel .take img")].filter((i) => i.naturalWidth).length === %d`, len(c.drafts)))
	c.screenshot(board, "dashboard-results")
	board.ClickOn("#panel li:first-child .take", 1)
	waitFor(t, board, "the video plays with audio",
		`((v) => v?.currentTime > 0 && v.videoWidth > 0 && v.webkitAudioDecodedByteCount > 0 && !v.muted)(document.querySelector(".player video"))`)
	c.screenshot(board, "dashboard-player")
	board.ClickOn(`.player [aria-label="Close"]`, 1)
	board.ClickOn(`#panel [aria-label="Close"]`, 1)
}

func (c *realClass) compare(t *testing.T) {
	a, b := c.drafts[len(c.drafts)-1], c.drafts[len(c.drafts)-2]
	p := c.open(t, c.api.Base+"/workshop/takes")
	p.WaitText(fmt.Sprintf("%d takes", len(c.drafts)))
	p.WaitQuiet()
	c.screenshot(p, "takes")
	p.ClickOn(fmt.Sprintf(`.cell[title^="Take %d"]`, a.take.N), 1)
	p.ClickOn(".player .comparer", 1)
	for _, text := range []string{"A " + a.seed, "B " + b.seed, "Prompt"} {
		p.WaitText(text)
	}
	c.screenshot(p, "compare")
	p.Type(kb.Escape)
}
