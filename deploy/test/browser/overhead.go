package browser

import (
	_ "embed"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/css"
	"github.com/chromedp/cdproto/dom"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// v8Flags makes V8 collect garbage less often. With -short it also turns off the optimising compilers
// and helper threads, which cost more than they save on short-lived pages. NewDiskBrowser, which the
// classroom benchmark times, does not use it.
func v8Flags() chromedp.ExecAllocatorOption {
	flags := "--min-semi-space-size=32 --initial-old-space-size=400 --no-flush-bytecode"
	if testing.Short() {
		flags += " --no-maglev --no-turbofan --single-threaded"
	}
	return chromedp.Flag("js-flags", flags)
}

//go:embed testdata/idle.js
var idleScript string

// reduceOverhead turns off work that costs CPU time and that no test observes: the DOM and CSS
// inspectors, which chromedp enables for its selector actions, the inspector's copy of each response
// and of the stack that requested it, and the animation of ComfyUI's splash screen. With -short, it
// also limits what idle pages redraw.
func (p *Page) reduceOverhead() {
	p.t.Helper()
	if _, err := chromedp.Call(p.ctx, css.Disable, cdp.Empty{}); err != nil {
		p.t.Fatalf("disable the CSS inspector: %v", err)
	}
	if _, err := chromedp.Call(p.ctx, dom.Disable, cdp.Empty{}); err != nil {
		p.t.Fatalf("disable the DOM inspector: %v", err)
	}
	noBodies := network.EnableParams{MaxTotalBufferSize: new(int64), MaxResourceBufferSize: new(int64)}
	if _, err := chromedp.Call(p.ctx, network.Enable, noBodies); err != nil {
		p.t.Fatalf("stop recording response bodies: %v", err)
	}
	if _, err := chromedp.Call(p.ctx, runtime.SetMaxCallStackSizeToCapture, runtime.SetMaxCallStackSizeToCaptureParams{}); err != nil {
		p.t.Fatalf("stop recording stacks: %v", err)
	}
	script := `{ const sheet = new CSSStyleSheet(); sheet.insertRule("#splash-loader * { animation: none !important }"); document.adoptedStyleSheets.push(sheet); }`
	if testing.Short() {
		script += idleScript
	}
	if _, err := chromedp.Call(p.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: script}); err != nil {
		p.t.Fatalf("stop the splash screen's animation: %v", err)
	}
}
