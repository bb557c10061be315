package browser

import (
	"net/url"
	"sync"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// clipboard is held from a copy until its paste, because parallel tests share the browser's clipboard.
var clipboard sync.Mutex

// CopyAndPaste shows HTML in another tab, selects and copies it, and pastes it over the text of the focused field.
func (p *Page) CopyAndPaste(html string) {
	p.t.Helper()
	clipboard.Lock()
	defer clipboard.Unlock()
	ctx, closeTab := chromedp.NewContext(p.ctx)
	defer closeTab()
	if err := chromedp.Do(ctx, chromedp.Navigate("data:text/html;charset=utf-8,"+url.PathEscape(html))); err != nil {
		p.t.Fatalf("open the page to copy: %v", err)
	}
	source := &Page{t: p.t, ctx: ctx}
	source.Text(`addEventListener("copy", () => (window.copied = String(getSelection()))), ""`)
	p.until("the page is copied", func() bool { // A new tab ignores keys until it is painted.
		source.edit("selectAll")
		source.edit("copy")
		return source.Text(`window.copied ?? ""`) != ""
	})
	p.edit("selectAll")
	p.edit("paste")
}

// edit runs a command of the browser's Edit menu, whose shortcuts differ between systems.
func (p *Page) edit(command string) {
	p.t.Helper()
	if _, err := chromedp.Call(p.ctx, page.BringToFront, cdp.Empty{}); err != nil {
		p.t.Fatalf("switch tabs: %v", err)
	}
	key := kb.Encode([]rune(kb.F9)[0])[0] // A command needs a key, and the pages don't use this one.
	key.Commands = []string{command}
	if _, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, *key); err != nil {
		p.t.Fatalf("%v: %v", command, err)
	}
}
