//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// checkRepeatedClicks double-clicks buttons that it adds to a page, and counts their actions.
func checkRepeatedClicks(t *testing.T, p *browser.Page) {
	t.Helper()
	for _, c := range []struct{ name, html, want string }{
		{"a button that changes something", `<button>Retry</button>`, "Retry"},
		{"a button with another behind it", `<button data-closes>Render</button><button>Play</button>`, "Render"},
		{"a button that can be repeated", `<button data-repeats>Next</button>`, "Next,Next"},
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

// These requests reach the server, so the second click meets whatever has replaced the button.
func TestDoubleClicksOverTheSlowLink(t *testing.T) {
	t.Parallel()
	a := busyWorkshop(t)
	ann, link := a.Client("user001"), slowlink.New(slowlink.Classroom)
	t.Cleanup(link.Close)
	address, err := link.Listen(strings.TrimPrefix(a.URL, "http://"))
	requireOK(t, err)
	p := browser.Open(t, browser.Options{URL: "http://" + address + "/user001/workshop/film", User: ann.User, Password: ann.Pass})
	p.Screen(1440, 900, false)
	const countMessages = `window.messages = 0, new MutationObserver((changes) => (messages += changes.filter((c) => c.addedNodes.length).length))
		.observe(document.querySelector("#toasts"), { childList: true }), ""`
	wantJobs := func(want int, after string) {
		t.Helper()
		p.WaitQuiet()
		if jobs, messages := len(listed(t, ann)), p.Text(`String(messages)`); jobs != want || messages != "1" {
			t.Errorf("after a double click on %s, there are %d jobs and %s messages, want %d and 1", after, jobs, messages, want)
		}
	}
	waitForBar(p)
	p.Text(countMessages)
	p.DoubleClick(`[aria-label^="Retry "]`)
	p.When("messages > 0")
	wantJobs(3, "Retry")

	p.Goto("http://" + address + "/user001/workshop/cut")
	p.ClickOn("[data-cut=render]", 1)
	p.WaitText("Your cut has 1 draft")
	p.DoubleClick("dialog [data-yes]")
	p.WaitText("Render now")
	if p.Text(`String([...document.querySelectorAll("video")].some((video) => video.played.length))`) != "false" {
		t.Error("a double click on Render in full played the cut")
	}

	p = browser.Open(t, browser.Options{URL: "http://" + address + "/admin/#class", User: "admin", Password: "secret-admin"})
	wait(p, "#live .pill")
	showPage(p, "class")
	p.ClickOn("#tile-user001", 1)
	const cancel = `#panel .jobs [aria-label^="Cancel "]`
	p.Text(countMessages)
	p.DoubleClickAround(cancel, func() {
		p.When(fmt.Sprintf(`document.querySelectorAll("#panel .jobs li").length === 2 && document.querySelector(%q)`, cancel))
	})
	wantJobs(2, "a job's X")
}
