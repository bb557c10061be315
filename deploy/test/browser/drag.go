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
