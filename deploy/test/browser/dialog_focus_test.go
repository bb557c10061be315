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
