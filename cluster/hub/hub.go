// Package hub is the way to models outside the workshop: Hugging Face, Civitai, any web server. It
// promises that a token goes to its own host alone, that no redirect and no participant's link leads
// to a private address, and that no error repeats an address, which may be signed. The errors of Look
// and Range are catalogue.Trouble.
package hub

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Client asks. It is safe for concurrent use.
type Client struct {
	tokens    map[string]string
	accounts  func() Accounts
	near, far *http.Transport
	holds     holds
}

// New makes a Client with bearer tokens by origin, such as "https://huggingface.co".
func New(tokens map[string]string) *Client {
	none := func() Accounts { return Accounts{} }
	return &Client{tokens: tokens, accounts: none, near: transport(true), far: transport(false), holds: holds{until: map[allowance]time.Time{}}}
}

var inward = []netip.Prefix{
	netip.MustParsePrefix("100.64.0.0/10"), // the tailnet, and one provider's metadata
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("64:ff9b::a9fe:0/112"),
}

// checkAddress refuses link-local addresses, and private ones unless near is set.
func checkAddress(address string, near bool) error {
	to, err := netip.ParseAddrPort(address)
	a := to.Addr().Unmap()
	private := !a.IsGlobalUnicast() || a.IsPrivate() || slices.ContainsFunc(inward, func(p netip.Prefix) bool { return p.Contains(a) })
	if err != nil || a.IsLinkLocalUnicast() || private && !near {
		return catalogue.Inward
	}
	return nil
}

// transport looks at the address that is dialled, so no name can lead elsewhere between a check and its
// use. It speaks HTTP/1: ranges on one connection are no faster than one range.
func transport(near bool) *http.Transport {
	d := net.Dialer{Timeout: 15 * time.Second, Control: func(_, address string, _ syscall.RawConn) error {
		return checkAddress(address, near)
	}}
	return &http.Transport{DialContext: d.DialContext, DisableCompression: true, MaxIdleConnsPerHost: 32, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 64 << 10}
}

type request struct {
	method, byteRange string
	link              Link
	start             *url.URL             // where the link has redirected to before; nil begins at the link
	passed            func(*http.Response) // sees the headers of each answer on the way; may be nil

	// reusable keeps the range from a hub, which would sign an address for that range alone.
	reusable bool
}

// ask follows redirects itself, and returns the last address that it requested, also with an error.
func (c *Client) ask(ctx context.Context, q request) (*http.Response, *url.URL, error) {
	first, err := url.Parse(q.link.URL)
	for at, hops := cmp.Or(q.start, first), 0; err == nil && hops < 10; hops++ {
		hop := q
		if q.reusable && (hops == 0 || Lasts(at.String())) {
			hop.byteRange = ""
		}
		var r *http.Response
		if r, err = c.send(ctx, hop, first, at); err != nil {
			return nil, at, err
		}
		if hop.byteRange != q.byteRange && r.StatusCode == http.StatusOK { // it serves the file itself after all
			_ = r.Body.Close()
			q.reusable = false
			continue
		}
		if q.passed != nil {
			q.passed(r)
		}
		if r.StatusCode == http.StatusOK || r.StatusCode == http.StatusPartialContent {
			return r, at, nil
		}
		_ = r.Body.Close()
		if r.StatusCode == http.StatusUnauthorized && r.Header.Get("X-Error-Code") == "" && r.Request.Header.Get("Authorization") != "" {
			q.link.Tokens = false // a revoked token must not block public files
			continue
		}
		if r.StatusCode/100 != 3 {
			return nil, at, c.refusal(r, at.String() != first.String())
		}
		at, err = r.Location()
	}
	return nil, nil, catalogue.NoFile
}

// send makes one request, to an address that the link first has led to. Every request passes through here.
func (c *Client) send(ctx context.Context, q request, first, at *url.URL) (*http.Response, error) {
	target, mirrored := c.accounts().mirrored(at)
	req := (&http.Request{Method: q.method, URL: target, Header: http.Header{"User-Agent": {"comfyume-agent"}}}).WithContext(ctx)
	if q.byteRange != "" {
		req.Header.Set("Range", q.byteRange)
	}
	way := c.far
	if mirrored || q.link.Near && at.Host == first.Host {
		way = c.near
	}
	// A service has one token for all its origins, and may redirect from one to another.
	if token := c.tokenAt(at); token != "" && q.link.Tokens && token == c.tokenAt(first) {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if wait := c.holds.left(allowanceOf(req)); wait > 0 {
		return nil, Later(wait)
	}
	r, err := way.RoundTrip(req)
	if err != nil {
		return nil, catalogue.TroubleOf(err)
	}
	return r, nil
}

// refusal names an answer that is neither the file nor a redirect.
func (c *Client) refusal(r *http.Response, redirected bool) error {
	code, reason, at := r.StatusCode, r.Header.Get("X-Error-Code"), r.Request.URL
	limited := code == http.StatusTooManyRequests
	if wait := statedWait(r.Header); wait > 0 && (limited || code == http.StatusServiceUnavailable) {
		c.holds.add(allowanceOf(r.Request), wait)
		return Later(wait)
	}
	fromHub := !redirected || reason != "" || isService(at.Host) || isHubDownload(at.String())
	switch {
	case reason == "EgressLimitReached": // the account's download allowance is used up
		return Later(maxWait)
	case limited:
		return Later(defaultWait)
	case strings.HasSuffix(reason, "NotFound"): // the hub says 401 of those too
		return catalogue.NoFile
	case !fromHub && (code == http.StatusBadRequest || code == http.StatusUnauthorized || code == http.StatusForbidden):
		return storageRefusal(code)
	}
	return troubleOfStatus(code)
}

func troubleOfStatus(code int) catalogue.Trouble {
	switch {
	case code == http.StatusRequestedRangeNotSatisfiable:
		return catalogue.WrongSize
	case code >= 500 || code == http.StatusRequestTimeout:
		return catalogue.NoAnswer
	case code == http.StatusUnauthorized || code == http.StatusForbidden || code == http.StatusUnavailableForLegalReasons:
		return catalogue.Gated
	}
	return catalogue.NoFile
}

// Range opens the bytes from..to-1 of a file that must have size bytes. whole says that the server knows
// no ranges, and the body is all of the file. The ranges of one download should share a Route.
func (c *Client) Range(ctx context.Context, l Link, size, from, to int64) (body io.ReadCloser, whole bool, err error) {
	q := request{method: http.MethodGet, link: l, byteRange: fmt.Sprintf("bytes=%d-%d", from, to-1)}
	r, err := c.open(ctx, q, func(r *http.Response) error {
		total, err := sizeOf(r)
		misplaced := r.StatusCode != http.StatusOK && !strings.HasPrefix(r.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", from))
		if err == nil && (total != size || misplaced) {
			return catalogue.WrongSize
		}
		return err
	})
	if err != nil {
		return nil, false, err
	}
	return r.Body, r.StatusCode == http.StatusOK, nil
}

// sizeOf is that of the whole file.
func sizeOf(r *http.Response) (int64, error) {
	size := r.ContentLength
	if r.StatusCode == http.StatusPartialContent {
		_, total, _ := strings.Cut(r.Header.Get("Content-Range"), "/")
		var err error
		if size, err = strconv.ParseInt(total, 10, 64); err != nil {
			size = -1
		}
	}
	switch {
	case isHTML(r):
		return 0, catalogue.WebPage
	case size == 0:
		return 0, catalogue.Empty
	case size < 0 || size > catalogue.MaxSize:
		return 0, catalogue.NoSize
	}
	return size, nil
}
