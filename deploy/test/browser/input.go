package browser

import (
	"fmt"
	"slices"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// mayMove names the only targets that may move by themselves: ComfyUI's own page, and rows of live lists.
const mayMove = "body:has(#vue-app), #toasts, #inbox[data-open] li, " + // any page
	".bin .sources, .cut-comments li, .cut-updates li, " + // Cut's takes, comments and updates
	".table tbody, .wall, .needs-short" // the dashboard's tables, participants and alerts

// guardClick watches the next press, which is meant for window.located at the given point. If that
// element has moved away by then, the page sees nothing of the click.
const guardClick = `((x, y, mayMove) => {
	const target = window.located, guard = new AbortController();
	const moved = () => {
		const r = target.getBoundingClientRect();
		return r.width > 0 && (x < r.left || x > r.right || y < r.top || y > r.bottom);
	};
	window.clickGuard?.abort();
	window.clickGuard = guard;
	if (!target) return false; // another page has loaded
	const verdict = target.closest(mayMove) ? "exempt" : "moved";
	let missed = false;
	for (const type of ["pointerdown", "mousedown", "pointerup", "mouseup", "click", "dblclick"]) {
		addEventListener(type, (event) => {
			if (type === "pointerdown") missed = moved();
			if (!missed || !event.isTrusted) return;
			event.preventDefault();
			event.stopImmediatePropagation();
		}, {capture: true, signal: guard.signal});
	}
	window.clickMissed = () => {
		missed ||= target.matches("a, button") && moved();
		if (!missed) guard.abort();
		return missed ? verdict : "";
	};
	return true;
})(%f, %f, %q)`

// click clicks the point that locate returns. The test fails if the element moves away before the
// button is released, unless it is in mayMove. locate must set window.located.
func (p *Page) click(what string, count int, locate func() (x, y float64)) {
	p.t.Helper()
	p.until("a click that lands on "+what, func() bool {
		x, y := locate()
		if !look[bool](p, "aim at "+what, fmt.Sprintf(guardClick, x, y, mayMove)) {
			return false
		}
		p.do("press "+what, chromedp.MouseEvent(chromedp.MousePressed, x, y, chromedp.ButtonLeft, chromedp.ClickCount(count)))
		missed := look[string](p, "check the press on "+what, `window.clickMissed?.() ?? ""`)
		p.do("release "+what, chromedp.MouseEvent(chromedp.MouseReleased, x, y, chromedp.ButtonLeft, chromedp.ClickCount(count)))
		if missed == "moved" {
			p.Explain()
			p.t.Fatalf("%s moved away from the pointer at %.0f, %.0f", what, x, y)
		}
		return missed == ""
	})
}

// Type presses keys one after the other wherever the focus is, with others held.
//
// As on a keyboard, a key's text is part of its press. Sent separately, it would reach whatever has
// the focus a moment later, even if the page had cancelled the press.
func (p *Page) Type(keys string, held ...chromedp.Modifier) {
	p.t.Helper()
	for _, key := range keys {
		events := kb.Encode(key)
		for _, event := range events {
			chromedp.KeyModifiers(held...)(event)
		}
		if i := slices.IndexFunc(events, func(e *input.DispatchKeyEventParams) bool { return e.Type == kb.KeyChar }); i >= 0 {
			if isShortcut := events[i].Modifiers&^int64(chromedp.ModifierShift) != 0; !isShortcut {
				events[0].Text, events[0].UnmodifiedText = events[i].Text, events[i].UnmodifiedText
			}
			events = slices.Delete(events, i, i+1)
		}
		for _, event := range events {
			if _, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, *event); err != nil {
				p.t.Fatalf("type %q: %v", keys, err)
			}
		}
	}
}
