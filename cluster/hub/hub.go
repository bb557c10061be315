// Package hub is the way to models outside the workshop: Hugging Face, Civitai, any web server. It
// promises that a token goes to its own host alone, that no redirect and no participant's link leads
// to a private address, and that no error repeats an address, which may be signed. Its errors are
// catalogue.Trouble.
//
//	hub.go   links, and bytes from them      look.go  size, digest and licence
//	find.go  from a repository's page to a file in it
package hub

import (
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

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Link is where a file is, and what may be used to get it.
type Link struct {
	URL    string `cbor:"1,keyasint,omitempty"`
	Near   bool   `cbor:"2,keyasint,omitempty"` // the instructor gave it: its own host may be a private one
	Tokens bool   `cbor:"3,keyasint,omitempty"` // the workshop's tokens may be used
}

// LinkOf is a model's. Tokens open the instructor's private files too, so no participant's link gets them
// before the instructor has asked for it.
func LinkOf(m catalogue.Model) Link {
	l := Link{URL: m.Link, Near: m.AskedBy == "", Tokens: m.AskedBy == "" || m.Owner == "" && m.Wanted != 0}
	if m.Pinned != "" {
		l.URL = m.Pinned
	}
	return l
}

// Clean is a link as it may be stored and shown: without Civitai's ?token=, and the file in place of the
// hub's page about it. What may hold another secret is Invalid.
func Clean(link string) (string, error) {
	u, err := url.Parse(strings.TrimSpace(link))
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || len(link) > catalogue.MaxLink/3 {
		return "", cluster.Errorf(cluster.Invalid, "This is not a valid download link. It must start with https:// or http:// and be at most 333 characters long.")
	}
	q := u.Query()
	q.Del("token")
	q.Del("download")
	secret := u.User != nil
	for key := range q {
		secret = secret || !slices.Contains([]string{"type", "format", "size", "fp", "fileId", "dl"}, key)
	}
	if secret {
		return "", cluster.Errorf(cluster.Invalid, "This link may contain a password or signature, which the workshop won't store. Use a link with no username, password or query string (the part after the question mark).")
	}
	if u.RawQuery, u.Fragment = q.Encode(), ""; u.Host == "huggingface.co" {
		u.Path = strings.Replace(u.Path, "/blob/", "/resolve/", 1)
	}
	return u.String(), nil
}

// Client asks. It is safe for concurrent use.
type Client struct {
	tokens    map[string]string
	near, far *http.Transport
}

// New makes a Client with bearer tokens by origin, such as "https://huggingface.co".
func New(tokens map[string]string) *Client {
	return &Client{tokens: tokens, near: transport(true), far: transport(false)}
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

// Later is the error of a source that has said how long to wait. It is Throttled.
type Later time.Duration

func (Later) Error() string { return catalogue.Throttled.Error() }

// Unwrap is what kind of trouble it is.
func (Later) Unwrap() error { return catalogue.Throttled }

// ask follows redirects itself; passed sees the headers of each answer on the way. It begins at the
// link each time, so a signed address that has expired is never used again.
func (c *Client) ask(ctx context.Context, method string, l Link, byteRange string, passed func(*http.Response)) (*http.Response, error) {
	first, err := url.Parse(l.URL)
	for at, hops := first, 0; err == nil && hops < 10; hops++ {
		req := (&http.Request{Method: method, URL: at, Header: http.Header{"User-Agent": {"comfyume-agent"}}}).WithContext(ctx)
		if byteRange != "" {
			req.Header.Set("Range", byteRange)
		}
		way := c.far
		if l.Near && at.Host == first.Host {
			way = c.near
		}
		if token := c.tokens[at.Scheme+"://"+at.Host]; token != "" && l.Tokens && at.Host == first.Host {
			req.Header.Set("Authorization", "Bearer "+token)
		}
		var r *http.Response
		if r, err = way.RoundTrip(req); err != nil {
			return nil, catalogue.TroubleOf(err)
		}
		if passed(r); r.StatusCode == http.StatusOK || r.StatusCode == http.StatusPartialContent {
			return r, nil
		}
		_ = r.Body.Close()
		if r.StatusCode/100 != 3 {
			return nil, refusal(r)
		}
		at, err = r.Location()
	}
	return nil, catalogue.NoFile
}

func refusal(r *http.Response) error {
	switch code := r.StatusCode; {
	case code == http.StatusTooManyRequests:
		seconds, _ := strconv.Atoi(r.Header.Get("Retry-After"))
		return Later(time.Duration(min(max(seconds, 1), 3600)) * time.Second)
	case code == http.StatusRequestedRangeNotSatisfiable:
		return catalogue.WrongSize
	case code >= 500 || code == http.StatusRequestTimeout:
		return catalogue.NoAnswer
	case strings.HasSuffix(r.Header.Get("X-Error-Code"), "NotFound"): // the hub says 401 of those too
	case code == http.StatusUnauthorized || code == http.StatusForbidden || code == http.StatusUnavailableForLegalReasons:
		return catalogue.Gated
	}
	return catalogue.NoFile
}

// Range opens the bytes from..to-1 of a file that must have size bytes. whole says that the server knows
// no ranges, and the body is all of the file.
func (c *Client) Range(ctx context.Context, l Link, size, from, to int64) (body io.ReadCloser, whole bool, err error) {
	r, err := c.ask(ctx, http.MethodGet, l, fmt.Sprintf("bytes=%d-%d", from, to-1), func(*http.Response) {})
	if err != nil {
		return nil, false, err
	}
	whole = r.StatusCode == http.StatusOK
	if total, err := sizeOf(r); err != nil || total != size || !whole && !strings.HasPrefix(r.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", from)) {
		_ = r.Body.Close()
		if err == nil {
			err = catalogue.WrongSize
		}
		return nil, false, err
	}
	return r.Body, whole, nil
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
	case strings.HasPrefix(r.Header.Get("Content-Type"), "text/html"):
		return 0, catalogue.WebPage
	case size == 0:
		return 0, catalogue.Empty
	case size < 0 || size > catalogue.MaxSize:
		return 0, catalogue.NoSize
	}
	return size, nil
}
