//go:build browser

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const playerSummary = `[...document.querySelectorAll(".take-details > section :is(dt, dd)")].map((e) => e.textContent).join("|")`

func TestTakesOfTwoSaveNodes(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	extra := map[string]any{
		"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": "8f0e9ad0-1d1c-4a3a-9d2b-0c8a3f1f2a33", "nodes": []any{}}},
		"workshop":      map[string]any{"name": "Harbour", "saved": true},
	}
	small, large := e2e.Video(0x305080, 64, 24, 12, "small"), e2e.Video(0x305080, 128, 24, 12, "large")
	large["4"].Inputs["images"], large["9"].Inputs["video"] = e2e.Link("11", 0), e2e.Link("14", 0)
	titled := func(n e2e.Node, title string) any {
		return map[string]any{"class_type": n.Class, "inputs": n.Inputs, "_meta": map[string]string{"title": title}}
	}
	prompt := map[string]any{
		"1": small["1"], "3": small["3"], "4": small["4"], "9": titled(small["9"], "Original"),
		"11": large["1"], "14": large["4"], "10": titled(large["9"], "<b>Upscaled</b> for the screening on Friday"),
	}
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": prompt, "extra_data": extra}, nil)
	allEnded(t, ann)

	p := deskPage(t, a, "film")
	becomes(t, p, `[...document.querySelectorAll(".tile[data-take]")].map((e) => e.querySelector("b").textContent + " " + e.querySelector(".tag")?.textContent).join()`,
		"Take 2 <b>Upscaled</b> for the screening on Friday,Take 1 Original")
	p.Screen(390, 844, true)
	p.WaitText("0:02")
	look(t, p, "save-nodes-390")
	becomes(t, p, `((left, right) => String(right.querySelector("b").getBoundingClientRect().left - left.querySelector(".length").getBoundingClientRect().right >= 20))(
		...document.querySelectorAll(".tile[data-take]"))`, "true")

	clickTile(p, "Take 1")
	becomes(t, p, playerSummary, "Workflow|Harbour|Save node|Original|Size|64 × 64|Length|2 s · 12 fps")
	look(t, p, "save-nodes-player-390")
	instruct(t, a, "class", "say", "Screening at 15:30. Render your cut by 15:15, and share it with the whole class.")
	p.WaitText("Screening at 15:30")
	look(t, p, "save-nodes-message-390")
	if problem := overlap(p, ".player h1"); problem != "" {
		t.Errorf("the title, while a message is shown: %s", problem)
	}
	becomes(t, p, `String(document.querySelector(".player h1").checkVisibility({ opacityProperty: true }))`, "true")
}
