//go:build browser

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// checkRepeatedClicks double-clicks buttons that it adds to a page, and counts their actions.
func checkRepeatedClicks(t *testing.T, p *browser.Page) {
	t.Helper()
	for _, c := range []struct{ name, html, want string }{
		{"a button that changes something", `<button data-acts>Retry</button>`, "Retry"},
		{"a button with another behind it", `<button data-closes>Render</button><button>Play</button>`, "Render"},
		{"a button that can be repeated", `<button>Next</button>`, "Next,Next"},
	} {
		p.Text(`window.pressed = [], window.sample?.remove();
			window.sample = Object.assign(document.createElement("div"), { id: "sample", innerHTML: '` + c.html + `' });
			sample.style.cssText = "position: fixed; inset: 50% auto auto 50%; z-index: 99";
			for (const button of sample.children) button.addEventListener("click", () => {
				pressed.push(button.textContent);
				if ("closes" in button.dataset) button.remove();
			});
			for (const button of sample.children) button.style.width = "100px";
			document.body.append(sample), ""`)
		p.DoubleClick("#sample button:first-child")
		if got := p.Text(`String(pressed)`); got != c.want {
			t.Errorf("a double click on %s pressed %s, want %s", c.name, got, c.want)
		}
	}
	p.Text(`sample.remove(), ""`)
}

func TestDoubleClicksOnTheDashboard(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{URL: show(t, lesson{}, pictures()), FrontendLabel: "repeated-clicks"})
	p.WaitText("Mara Lindqvist")
	checkRepeatedClicks(t, p)
}
