//go:build browser

package browser_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// The close event arrives a frame after a dialog closes. Its action may have moved the focus by then.
func TestAClosedDialogReturnsTheFocusUnlessItWasMoved(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{URL: show(t, lesson{}, pictures()), FrontendLabel: "focus"})
	p.WaitText("Mara Lindqvist")
	for _, c := range []struct{ afterClosing, want string }{
		{``, "find"},
		{`document.activeElement.blur()`, "find"},
		{`document.getElementById("tile-user002").focus()`, "tile-user002"},
	} {
		got := p.Text(fmt.Sprintf(`import(new URL("parts/dialog.js", document.querySelector("script[type=module][src]").src)).then(({ dialog }) =>
			new Promise((resolve) => {
				document.getElementById("find").focus();
				const box = dialog({ title: "Question" });
				box.addEventListener("close", () => resolve(document.activeElement.id));
				box.close();
				%s
			}))`, c.afterClosing))
		if got != c.want {
			t.Errorf("after %q, the focus is on %q, want %q", c.afterClosing, got, c.want)
		}
	}
}

// A dialog can open under the pointer between the two clicks of a double click.
func TestADoubleClickDoesNotAnswerTheDialogThatItOpened(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{URL: show(t, lesson{}, pictures()), FrontendLabel: "double-click"})
	p.WaitText("Mara Lindqvist")
	p.Text(`import(new URL("parts/dialog.js", document.querySelector("script[type=module][src]").src)).then(({ dialog }) => {
		window.answers = 0;
		window.box = dialog({ title: "Question", yes: "Delete", danger: true, do: () => void window.answers++ });
		return "";
	})`)
	const state = `(box.open ? "open" : "closed") + " with " + answers + " answers"`
	p.ClickOn("dialog [data-yes]", 2)
	p.Text(`box.dispatchEvent(new MouseEvent("mousedown", { detail: 2 })), ""`) // on the backdrop
	if got := p.Text(state); got != "open with 0 answers" {
		t.Fatalf("after the second click of a double click, the dialog is %s", got)
	}
	if got := p.Text(`document.activeElement.textContent`); got != "Cancel" {
		t.Errorf("the focus is on %q, want Cancel", got)
	}
	p.ClickOn("dialog [data-yes]", 1)
	becomes(t, p, state, "closed with 1 answers")
}
