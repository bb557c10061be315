package browser

import (
	_ "embed"
	"fmt"
	"strings"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

//go:embed testdata/movement.js
var movementScript string

// NothingMoves fails the test if a control in the window moves, in any frame, while event runs.
// event must wait until the page shows its result, and must not scroll, resize or leave the page.
// Controls may appear and disappear. Those inside the liveRows selectors, or behind a modal dialog, may move.
func (p *Page) NothingMoves(what string, event func(), liveRows ...string) {
	p.t.Helper()
	p.waitDrawn()
	exempt := strings.Join(append([]string{"#toasts"}, liveRows...), ",")
	if evaluate[int](p, "watch the controls", fmt.Sprintf("%s watchControls(%q)", movementScript, exempt)) == 0 {
		p.t.Fatalf("%s: the page has no controls to watch", what)
	}
	event()
	p.reportMoves(what)
}

// NothingMovesOnReload reloads the page, and watches its controls from their first frame until loaded returns.
func (p *Page) NothingMovesOnReload(loaded func()) {
	p.t.Helper()
	script, err := chromedp.Call(p.ctx, page.AddScriptToEvaluateOnNewDocument,
		page.AddScriptToEvaluateOnNewDocumentParams{Source: movementScript + `watchControls("#toasts")`})
	if err != nil {
		p.t.Fatalf("watch the controls: %v", err)
	}
	p.Reload()
	loaded()
	p.reportMoves("loading the page")
	remove := page.RemoveScriptToEvaluateOnNewDocumentParams(script)
	if _, err := chromedp.Call(p.ctx, page.RemoveScriptToEvaluateOnNewDocument, remove); err != nil {
		p.t.Fatalf("stop watching the controls: %v", err)
	}
}

func (p *Page) reportMoves(what string) {
	p.t.Helper()
	p.waitDrawn()
	if moves := evaluate[[]string](p, "list the controls that moved", "stopWatching()"); len(moves) > 0 {
		p.t.Errorf("%s moved these controls:\n%s", what, strings.Join(moves, "\n"))
	}
}

// drawLimit ends the wait for a page that is never idle, such as one whose requests a test is holding.
const drawLimit = 2 * time.Second

// isDrawn reports whether the page has the data that it asked for, and no dialog, panel or toast is still opening.
func (p *Page) isDrawn() bool {
	p.t.Helper()
	return look[bool](p, "look for animations", fmt.Sprintf(`!!document.querySelector("#vue-app") || %t &&
		!document.getAnimations().some((a) => ["rise", "slide"].includes(a.animationName) && a.playState === "running")`, !p.seen.isFetching()))
}

func (p *Page) waitDrawn() {
	p.t.Helper()
	start := time.Now()
	p.until("the page to finish drawing", func() bool { return p.isDrawn() || time.Since(start) > drawLimit })
}

// PointAt rests the pointer on the first element that a selector matches.
func (p *Page) PointAt(selector string) {
	p.t.Helper()
	x, y := p.settledPoint(selector, fmt.Sprintf(`((r) => r ? JSON.stringify([r.x + r.width / 2, r.y + r.height / 2]) : "")(
		document.querySelector(%q)?.getBoundingClientRect())`, selector))
	p.do("point at "+selector, chromedp.MouseEvent(chromedp.MouseMoved, x, y))
}
