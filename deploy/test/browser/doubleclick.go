package browser

import (
	"fmt"

	"github.com/chromedp/chromedp"
)

// DoubleClick clicks an element, and then whatever is at the same point.
func (p *Page) DoubleClick(selector string) {
	p.t.Helper()
	p.DoubleClickAround(selector, func() {})
}

// DoubleClickAround is DoubleClick with a wait between the clicks.
func (p *Page) DoubleClickAround(selector string, wait func()) {
	p.t.Helper()
	p.Text(`addEventListener("mousedown", (e) => (window.firstClick = [e.clientX, e.clientY]), { capture: true }), ""`)
	p.ClickOn(selector, 1)
	var x, y float64
	if _, err := fmt.Sscan(p.Text(`firstClick.join(" ")`), &x, &y); err != nil {
		p.t.Fatal(err)
	}
	wait()
	p.ClickAt(x, y, 2)
}

// ClickAt clicks a point without waiting for anything. count is 2 for the second click of a double click.
func (p *Page) ClickAt(x, y float64, count int) {
	p.t.Helper()
	p.do("press", chromedp.MouseEvent(chromedp.MousePressed, x, y, chromedp.ButtonLeft, chromedp.ClickCount(count)))
	p.do("release", chromedp.MouseEvent(chromedp.MouseReleased, x, y, chromedp.ButtonLeft, chromedp.ClickCount(count)))
}

// WaitIdle waits until no request is under way, before and after an expression that reports the page as idle.
func (p *Page) WaitIdle(expression string) {
	p.t.Helper()
	p.until("the page to be idle", func() bool {
		for range 10 { // Most waits are shorter than until's interval.
			if wasQuiet := p.seen.quiet(0); look[bool](p, "look at the page", expression) && wasQuiet && p.seen.quiet(0) {
				return true
			}
		}
		return false
	})
}
