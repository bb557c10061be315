package browser

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// NewDiskBrowser starts a browser process with an empty profile on disk, which ends with the test. Unlike NewBrowser's
// private context, it has the HTTP cache and code cache of an ordinary browser. It trusts the certificate by its public
// key, because Chromium caches nothing from a server whose certificate error it merely ignores.
func NewDiskBrowser(t testing.TB, trusted *x509.Certificate) *Browser {
	t.Helper()
	return newDiskBrowser(t, trusted)
}

// NewBrowserFor is like NewDiskBrowser, but can only reach the certificate's domain, at a test machine's address.
func NewBrowserFor(t testing.TB, trusted *x509.Certificate, address string) *Browser {
	t.Helper()
	return newDiskBrowser(t, trusted, chromedp.Flag("host-resolver-rules", "MAP "+trusted.DNSNames[0]+" "+address+", MAP * ~NOTFOUND"))
}

// NewBrowserBehind reaches everything but loopback through a test's proxy, whose certificates it accepts.
func NewBrowserBehind(t testing.TB, proxy string) *Browser {
	t.Helper()
	return newDiskBrowser(t, &x509.Certificate{}, chromedp.Flag("no-proxy-server", false), chromedp.Flag("proxy-server", proxy), chromedp.Flag("ignore-certificate-errors", true))
}

func newDiskBrowser(t testing.TB, trusted *x509.Certificate, extra ...chromedp.ExecAllocatorOption) *Browser {
	t.Helper()
	key := sha256.Sum256(trusted.RawSubjectPublicKeyInfo)
	options := append(allocatorOptions(Require(t)), chromedp.UserDataDir(t.TempDir()),
		chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(key[:])))
	alloc, freeAlloc := chromedp.NewExecAllocator(context.Background(), append(options, extra...)...)
	t.Cleanup(freeAlloc)
	ctx, free := chromedp.NewContext(alloc)
	t.Cleanup(free)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("start the browser: %v", err)
	}
	t.Cleanup(func() { _ = chromedp.Cancel(ctx) }) // a killed browser's children would keep writing to the profile
	return &Browser{ctx}
}

// SetCookies stores cookies as if origin had sent them.
func (p *Page) SetCookies(origin string, cookies []*http.Cookie) {
	p.t.Helper()
	for _, c := range cookies {
		cookie := &network.CookieParam{Name: c.Name, Value: c.Value, URL: origin, Path: c.Path, Secure: c.Secure, HTTPOnly: c.HttpOnly}
		if _, err := chromedp.Call(p.ctx, network.SetCookies, network.SetCookiesParams{Cookies: []*network.CookieParam{cookie}}); err != nil {
			p.t.Fatalf("set the cookie %s: %v", c.Name, err)
		}
	}
}

// DisableAnimations turns off CSS animations in the pages that follow. Without a GPU, the frontend's splash screen
// costs more CPU time than loading the frontend does.
func (p *Page) DisableAnimations() {
	p.t.Helper()
	const script = `{ const sheet = new CSSStyleSheet(); sheet.insertRule("* { animation: none !important }"); document.adoptedStyleSheets.push(sheet); }`
	if _, err := chromedp.Call(p.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: script}); err != nil {
		p.t.Fatalf("disable animations: %v", err)
	}
}

// StartLoading goes to an address without waiting for the page's load event.
func (p *Page) StartLoading(address string) {
	p.t.Helper()
	ctx, stop := context.WithTimeout(p.ctx, patience)
	defer stop()
	result, err := chromedp.Call(ctx, page.Navigate, page.NavigateParams{URL: address})
	if err != nil || result.ErrorText != "" {
		p.t.Fatalf("go to %s: %v %s", address, err, result.ErrorText)
	}
}

// When waits until a JavaScript condition is true, and returns when the page first found it so.
func (p *Page) When(condition string) time.Time {
	p.t.Helper()
	script := fmt.Sprintf(`new Promise((resolve) => {
		const giveUp = Date.now() + 10000;
		const timer = setInterval(() => {
			const met = %s;
			if (!met && Date.now() < giveUp) return;
			clearInterval(timer);
			resolve(met ? Date.now() : 0);
		}, 20);
	})`, condition)
	for began := time.Now(); time.Since(began) < 2*patience; { // a slow link needs more than the usual patience
		if ms := look[float64](p, "wait for "+condition, script); ms > 0 {
			return time.UnixMilli(int64(ms))
		}
	}
	p.Explain()
	p.t.Fatalf("%s: timed out waiting for %s", p.opts.FrontendLabel, condition)
	return time.Time{}
}
