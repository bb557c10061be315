//go:build browser

package browser_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/mediatest"
)

// withoutLightDark evaluates the page's feature queries as a browser without light-dark() would, and returns the visible text.
const withoutLightDark = `(() => {
	for (const sheet of document.styleSheets) [...sheet.cssRules].forEach((rule, i) => {
		if (!(rule instanceof CSSSupportsRule)) return;
		sheet.insertRule(rule.cssText.replace("light-dark(", "unknown("), i);
		sheet.deleteRule(i + 1);
	});
	return document.body.innerText;
})()`

const notLoaded = "This page didn't finish loading"

func TestALostStylesheetIsNotBlamedOnTheBrowser(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := deskPage(t, a, "uploads")
	p.Block("*://*:*/*.css")
	p.Goto(a.URL + "/user001/workshop/film")
	p.WaitText(notLoaded)
	if got := p.Text(`document.body.innerText`); strings.Contains(got, "too old") {
		t.Errorf("the page shows %q", got)
	}
}

func TestParticipantPagesAreDarkAndExplainAnOldBrowser(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := deskPage(t, a, "help")
	p.Screen(390, 844, false)
	const message = "This browser is too old"
	for page, text := range map[string]string{"cut": "Start your cut", "uploads": "Drop footage", "help": "Participant guide"} {
		p.Goto(a.URL + "/user001/workshop/" + page)
		p.WaitText(text)
		if got := p.Text(`getComputedStyle(document.body).backgroundColor`); got != "rgb(18, 18, 18)" {
			t.Errorf("on a light system, %s has the background %s", page, got)
		}
		if got := p.Text(`document.body.innerText`); strings.Contains(got, message) || strings.Contains(got, notLoaded) {
			t.Errorf("in a current browser, %s shows %q", page, got)
		}
		if got := p.Text(withoutLightDark); !strings.Contains(got, message) || strings.Contains(got, text) != (page == "help") {
			t.Errorf("in an old browser, %s shows %q", page, got)
		}
		keep(p, "old-browser-"+page)
	}
}

func TestMenuClosesWhereTheBrowserIgnoresOutsideTaps(t *testing.T) {
	t.Parallel()
	p := deskPage(t, start(t, usual), "uploads")
	p.WaitText("Drop footage")
	p.Text(`((show) => String(HTMLElement.prototype.showPopover = function () { this.popover = "manual"; show.call(this); }))(HTMLElement.prototype.showPopover)`)
	p.ClickOn(".me", 1)
	p.WaitText("Sign out")
	p.ClickOn("h1", 1)
	p.When(`!document.querySelector(".menu")`)
}

func TestCutStreamsAClipWhosePreloadedCopyIsRefused(t *testing.T) {
	t.Parallel()
	p, _ := openCutOf(t, mediatest.Clip{}, mediatest.Clip{First: 100}, mediatest.Clip{First: 200})
	awaitCutFrame(t, p, 0, 0)
	p.Text(`((create) => String(URL.createObjectURL = (blob) => create(blob.type.startsWith("video/") ? (window.refused = new Blob(["?"])) : blob)))(URL.createObjectURL)`)
	// The last clip is only preloaded once the first two have arrived.
	p.When(`performance.getEntriesByType("resource").some((e) => e.initiatorType === "fetch" && /c\.mp4.*play=/.test(e.name) && e.encodedBodySize > 0)`)
	p.ClickOn(`.clip[title="b.mp4"]`, 1)
	p.When(`!!window.refused`)
	p.ClickOn(`.clip[title="c.mp4"]`, 1)
	awaitCutFrame(t, p, 48, 200)
}
