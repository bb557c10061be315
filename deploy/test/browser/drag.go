package browser

import (
	"encoding/json"
	"fmt"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// Drag drags the centre of one element to a point in another, given as a fraction of its width.
func (p *Page) Drag(from, to string, across float64, touch bool) {
	p.t.Helper()
	var x0, y0, x1, y1 float64
	points := look[string](p, "find "+from+" and "+to, fmt.Sprintf(`(() => {
		const [a, b] = [%q, %q].map((selector) => document.querySelector(selector).getBoundingClientRect());
		return JSON.stringify([a.x + a.width / 2, a.y + a.height / 2, b.x + b.width * %f, b.y + b.height / 2]);
	})()`, from, to, across))
	if err := json.Unmarshal([]byte(points), &[]*float64{&x0, &y0, &x1, &y1}); err != nil {
		p.t.Fatalf("locate %s and %s: %v", from, to, err)
	}
	const steps = 4
	for i := range steps + 2 {
		part := float64(min(i, steps)) / steps
		x, y := x0+(x1-x0)*part, y0+(y1-y0)*part
		mouse := chromedp.MouseEvent(chromedp.MouseMoved, x, y, chromedp.ButtonLeft)
		finger := input.DispatchTouchEventParams{Type: input.DispatchTouchEventTypeTouchMove, TouchPoints: []*input.TouchPoint{{X: x, Y: y}}}
		switch i {
		case 0:
			mouse, finger.Type = chromedp.MouseEvent(chromedp.MousePressed, x, y, chromedp.ButtonLeft, chromedp.ClickCount(1)), input.DispatchTouchEventTypeTouchStart
		case steps + 1:
			mouse = chromedp.MouseEvent(chromedp.MouseReleased, x, y, chromedp.ButtonLeft, chromedp.ClickCount(1))
			finger = input.DispatchTouchEventParams{Type: input.DispatchTouchEventTypeTouchEnd, TouchPoints: []*input.TouchPoint{}}
		}
		if !touch {
			p.do("drag "+from, mouse)
		} else if _, err := chromedp.Call(p.ctx, input.DispatchTouchEvent, finger); err != nil {
			p.t.Fatalf("drag %s: %v", from, err)
		}
	}
}

// DragAndDrop drags a draggable element with the mouse, and drops it once the target matches the selector accepts.
func (p *Page) DragAndDrop(from, to, accepts string) {
	p.t.Helper()
	centre := func(selector string) (x, y float64) {
		point := look[string](p, "find "+selector, fmt.Sprintf(`((r) => r.x + r.width / 2 + " " + (r.y + r.height / 2))(document.querySelector(%q).getBoundingClientRect())`, selector))
		if _, err := fmt.Sscan(point, &x, &y); err != nil {
			p.t.Fatalf("locate %s: %v", selector, err)
		}
		return x, y
	}
	x, y := centre(from)
	p.do("press "+from, chromedp.MouseEvent(chromedp.MousePressed, x, y, chromedp.ButtonLeft, chromedp.ClickCount(1)))
	x, y = centre(to)
	p.until(to+" to accept "+from, func() bool {
		p.do("drag "+from, chromedp.MouseEvent(chromedp.MouseMoved, x, y, chromedp.ButtonLeft))
		return look[bool](p, "look at "+to, fmt.Sprintf(`document.querySelector(%q).matches(%q)`, to, accepts))
	})
	p.do("drop "+from, chromedp.MouseEvent(chromedp.MouseReleased, x, y, chromedp.ButtonLeft, chromedp.ClickCount(1)))
}
