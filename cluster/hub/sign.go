package hub

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

var (
	// ErrNeedsRelay means that no address downloads a file without the token, so the token's holder must
	// pass the bytes on.
	ErrNeedsRelay = fmt.Errorf("the file must be downloaded through a server: %w", catalogue.NoAnswer)
	// ErrNoToken means that no token may be used for a link.
	ErrNoToken = errors.New("no token applies to this link")
)

// Signer asks the holder of a token to Sign one download's link.
type Signer func(context.Context) (address string, err error)

// NewSignedRoute returns a Route that asks sign for an address whenever the link refuses this client.
func NewSignedRoute(sign Signer) *Route {
	route := NewRoute()
	route.sign = sign
	return route
}

// NewPresignedRoute returns a Route that only uses addresses from sign. Its link just names their host.
func NewPresignedRoute(sign Signer) *Route {
	route := NewSignedRoute(sign)
	route.presigned = true
	return route
}

func (route *Route) renewPresigned(ctx context.Context, send func(*url.URL) (*http.Response, *url.URL, error)) (*http.Response, error) {
	address, err := route.signedAddress(ctx)
	if err != nil {
		return nil, err
	}
	r, _, err := send(address)
	if _, refused := errors.AsType[storageRefusal](err); refused { // The keys are at fault, not the file.
		return nil, catalogue.NoAnswer
	}
	if err == nil {
		route.address = address
	}
	return r, err
}

// MayNeedToken reports whether a token could overcome a failure. Hubs answer a stranger's request for a
// private file with "not found" or with their sign-in page.
func MayNeedToken(t catalogue.Trouble) bool {
	return t == catalogue.Gated || t == catalogue.NoFile || t == catalogue.WebPage
}

// CanSign reports whether the client has a token for a link, and the link downloads a file. Other routes
// could disclose the account's details.
func (c *Client) CanSign(l Link) bool {
	file, onHub := parseHubFile(l.URL)
	return c.HasToken(l) && (onHub && isInside(file.name+"/"+file.path) && isInside(file.revision) || civitaiDownload.MatchString(l.URL))
}

// Sign returns a temporary address that downloads a link's file without the token. The address is a secret:
// never store or log it. The error is ErrNoToken, ErrNeedsRelay or a catalogue.Trouble.
func (c *Client) Sign(ctx context.Context, l Link) (string, error) {
	first, err := url.Parse(l.URL)
	if err != nil || !c.CanSign(l) {
		return "", ErrNoToken
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	at, token := first, c.tokenAt(first)
	for range 10 {
		// With a range, the hub would sign the address for that range alone.
		r, err := c.send(ctx, request{method: http.MethodGet, link: l}, first, at)
		if err != nil {
			return "", err
		}
		_ = r.Body.Close()
		switch {
		case r.StatusCode == http.StatusOK && isHTML(r): // the sign-in page
			return "", catalogue.Gated
		case r.StatusCode == http.StatusOK:
			return "", ErrNeedsRelay
		case r.StatusCode/100 != 3:
			return "", c.refusal(r, false)
		}
		if at, err = r.Location(); err != nil {
			break
		}
		if discloses(at, token) {
			return "", ErrNeedsRelay
		}
		// A redirect within the hub, as for a renamed repository, usually needs the token again.
		if c.tokenAt(at) != token || !isHubDownload(at.String()) && c.isPublic(ctx, l, first, at) {
			return at.String(), nil
		}
	}
	return "", catalogue.NoFile
}

// discloses reports whether an address contains a token, in plain or escaped form.
func discloses(at *url.URL, token string) bool {
	address := at.String()
	for i := 0; i < 3 && !strings.Contains(address, token); i++ {
		var err error
		if address, err = url.PathUnescape(address); err != nil {
			return true // it can't be checked
		}
	}
	return at.User != nil || strings.Contains(address, token)
}

// isPublic reports whether an address serves a file without the token.
func (c *Client) isPublic(ctx context.Context, l Link, first, at *url.URL) bool {
	l.Tokens = false
	r, err := c.send(ctx, request{method: http.MethodGet, link: l, byteRange: "bytes=0-0"}, first, at)
	if err != nil {
		return false
	}
	_ = r.Body.Close()
	return r.StatusCode/100 == 2 && !isHTML(r)
}

func isHTML(r *http.Response) bool {
	return strings.HasPrefix(r.Header.Get("Content-Type"), "text/html")
}

// LicencePage returns the page on which to get access to a link's file.
func LicencePage(link string) string {
	if parts := civitaiDownload.FindStringSubmatch(link); parts != nil {
		return parts[1] + "/model-versions/" + parts[2]
	}
	if file, ok := parseHubFile(link); ok {
		return file.page()
	}
	return link
}
