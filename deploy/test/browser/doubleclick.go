package browser

import (
	"fmt"

	"github.com/chromedp/chromedp"
)

// DoubleClick clicks an element, and then whatever is at the same point.
func (p *Page) DoubleClick(selector string) {
	p.t.Helper()
	p.Text(`addEventListener("mousedown", (e) => (window.firstClick = [e.clientX, e.clientY]), { capture: true }), ""`)
	p.ClickOn(selector, 1)
	var x, y float64
	if _, err := fmt.Sscan(p.Text(`firstClick.join(" ")`), &x, &y); err != nil {
		p.t.Fatal(err)
	}
	p.do("press again", chromedp.MouseEvent(chromedp.MousePressed, x, y, chromedp.ButtonLeft, chromedp.ClickCount(2)))
	p.do("release again", chromedp.MouseEvent(chromedp.MouseReleased, x, y, chromedp.ButtonLeft, chromedp.ClickCount(2)))
}
