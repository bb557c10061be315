//go:build browser

package browser_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

func TestContrastIsCheckedWithTheFinalColours(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{URL: show(t, lesson{}, pictures()), FrontendLabel: "contrast"})
	p.WaitText("Running")
	p.Text(`document.querySelector("#bar [data-look=main]").click(), ""`)
	p.WaitText("Reason (shown to everyone)")

	// The dialog stays partly faded in, and its heading starts a slow change from a pale colour.
	const heading = `document.querySelector("dialog[open] h1")`
	p.Text(`{
		const heading = ` + heading + `, dialog = heading.closest("dialog");
		dialog.style.animation = "none";
		heading.style.color = "#ddd";
		dialog.getAnimations();
		dialog.style.animation = "rise 10000s linear -3000s";
		heading.style.transition = "color 10000s";
		heading.style.color = "";
	} ""`)
	p.When(`document.querySelector("dialog[open]").getAnimations({ subtree: true }).length === 2`)
	if found := p.Barriers(); len(found) > 0 {
		t.Errorf("a dialog that is fading in has violations: %q", found)
	}

	p.Text(heading + `.style.color = "#ddd"`)
	if found := p.Barriers(); len(found) != 1 || !strings.HasPrefix(found[0], "color-contrast") {
		t.Errorf("want a contrast violation for the pale heading, got %q", found)
	}
}
