//go:build browser

package browser_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The instructor edits the derived form of a folder's template, and a participant's first visit shows it in App Mode.
func TestEditedFormOpensInAppMode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "card.json"), []byte(slowGraph(0, 1, 5, "fixed")), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, usual, "--templates", dir)
	e2e.Until(t, 2*time.Minute, "the template has its derived form", func() bool {
		return strings.Contains(userdata(t, a.Client("user001"), "card"), `"inputs":[["1","width"],["1","height"],["2","seed"]]`)
	})
	board := instructor(t, a)
	showPage(board, "templates")
	for _, button := range []string{"Actions for card", "Edit form", "Remove Height", "Move Seed up"} {
		pressMatching(board, "^"+button+"$")
	}
	for count := 1; count <= 3; count++ { // a triple click
		board.ClickOn(`[aria-label="Label of field 2"]`, count)
	}
	board.Type("Card <width>")
	board.Text(`{ const list = document.querySelector("dialog select");
		list.value = [...list.options].find((o) => o.text.startsWith("Steps")).value;
		String(list.dispatchEvent(new Event("change"))) }`)
	board.Text(`{ const list = document.querySelector("dialog [name=add-setting]");
		list.value = [...list.options].find((o) => o.text.startsWith("Color")).value;
		list.dispatchEvent(new Event("change"));
		document.querySelector("dialog [name=purpose]").value = "Title card";
		String(document.querySelector('dialog [value="form"]').click()) }`)
	if barriers := board.Barriers(); len(barriers) > 0 {
		t.Errorf("accessibility: %q", barriers)
	}
	keepBoth(board, "template-form", "dialog")
	confirm(t, board)
	board.WaitText("Title card")

	p := visit(t, a, "user001", "prefix", usual, nil)
	const want = "Seed=5,Card <width>=96,Steps=1"
	const fields = `[...document.querySelectorAll("[data-testid=app-mode-widget-item]")]
		.map((item) => item.querySelector("[data-testid=builder-widget-label]").textContent.trim() + "=" + item.querySelector("input")?.value).join()`
	shown := ""
	e2e.Until(t, 2*time.Minute, "App Mode shows "+want, func() bool {
		if now := p.Read(fields); now != shown {
			shown = now
			t.Log("App Mode shows", shown)
		}
		return shown == want
	})
	keep(p, "template-form-app")

	p.Goto(a.URL + "/user001/workshop/film")
	p.WaitText("Title card")
	openMoreSettings(p)
	p.When(`document.querySelector(".prompt-bar [name=color]")?.checkVisibility()`)
}
