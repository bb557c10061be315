package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
)

// WaitTabs waits until n tabs have an address with this prefix.
func (b *Browser) WaitTabs(t testing.TB, prefix string, n int) {
	t.Helper()
	p := &Page{t: t, ctx: b.ctx, seen: newCollector("")}
	p.until(fmt.Sprint(n, " tabs at ", prefix), func() bool {
		all, err := chromedp.Targets(b.ctx)
		if err != nil {
			t.Fatalf("list the tabs: %v", err)
		}
		return n == len(slices.DeleteFunc(all, func(i *target.Info) bool { return i.Type != "page" || !strings.HasPrefix(i.URL, prefix) }))
	})
}

// BringToFront switches to the tab.
func (p *Page) BringToFront() {
	p.t.Helper()
	if _, err := chromedp.Call(p.ctx, page.BringToFront, cdp.Empty{}); err != nil {
		p.t.Fatalf("switch to a tab: %v", err)
	}
}
