package hub

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

// renewals is how many new addresses in a row the storage may refuse before a download has to wait.
const renewals = 2

// Route remembers, for one download, the address that its link redirects to. A hub counts each request
// for the link, so all ranges share that address until it is refused. The address may be signed: it
// is never stored or logged. A Route is safe for concurrent use.
type Route struct {
	sign      Signer        // may be nil
	presigned bool          // only an address from sign works
	turn      chan struct{} // holds a token while one request reads or renews the fields below

	link    string
	address *url.URL // nil: the link has to be followed
	refused int      // new addresses in a row
	resume  time.Time
	relayed bool // no signed address works here
}

// NewRoute returns a Route that knows no address yet.
func NewRoute() *Route { return &Route{turn: make(chan struct{}, 1)} }

// Via returns the link with a Route that all requests for it share.
func (l Link) Via(r *Route) Link {
	l.route = r
	return l
}

// storageRefusal is the status with which a server behind a redirect refused a request.
type storageRefusal int

func (s storageRefusal) Error() string { return s.Unwrap().Error() }

// Unwrap returns the error to report if the refusal persists.
func (s storageRefusal) Unwrap() error { return troubleOfStatus(int(s)) }

// open requests a file by the link's Route. check refuses an answer that is not the file.
func (c *Client) open(ctx context.Context, req request, check func(*http.Response) error) (*http.Response, error) {
	route := cmp.Or(req.link.route, NewRoute())
	redirects := false // the link is known to, so it need not be told the range
	send := func(address *url.URL) (*http.Response, *url.URL, error) {
		req.start, req.reusable = address, redirects && address == nil
		r, last, err := c.ask(ctx, req)
		if err == nil {
			if err = check(r); err != nil {
				_ = r.Body.Close()
				r = nil
			}
		}
		return r, last, err
	}
	var expired *url.URL
	for tried := 0; ; tried++ {
		select {
		case route.turn <- struct{}{}:
		case <-ctx.Done():
			return nil, catalogue.NoAnswer
		}
		if route.link != req.link.URL {
			route.link, route.address, route.refused, route.resume, route.relayed = req.link.URL, nil, 0, time.Time{}, false
		}
		address := route.address
		if address == nil || address == expired || tried == renewals { // the last: an address may work only once
			redirects = expired != nil || req.link.route != nil && strings.HasPrefix(req.link.URL, "https://"+huggingFaceHost+"/")
			r, err := route.renew(ctx, send)
			<-route.turn
			return r, err
		}
		<-route.turn
		r, _, err := send(address)
		if err == nil || catalogue.TroubleOf(err).Passes() || address.String() == req.link.URL {
			return r, err
		}
		expired = address // unless another range has renewed it already, this one will
	}
}

// renew follows the link, again if the storage refuses. The caller holds the turn.
func (route *Route) renew(ctx context.Context, send func(*url.URL) (*http.Response, *url.URL, error)) (*http.Response, error) {
	route.address = nil
	if route.presigned {
		return route.renewPresigned(ctx, send)
	}
	for {
		if wait := time.Until(route.resume); wait > 0 {
			return nil, Later(wait)
		}
		if route.relayed {
			return nil, ErrNeedsRelay
		}
		r, last, err := send(nil)
		status, refused := errors.AsType[storageRefusal](err)
		signed := false
		if !refused && route.sign != nil && MayNeedToken(catalogue.TroubleOf(err)) {
			address, signErr := route.signedAddress(ctx)
			switch {
			case signErr == nil:
				r, last, err = send(address)
				status, refused = errors.AsType[storageRefusal](err)
				signed = true
			case !errors.Is(signErr, ErrNoToken):
				route.relayed = errors.Is(signErr, ErrNeedsRelay)
				return nil, signErr
			}
		}
		if !refused {
			if err == nil {
				route.refused = 0
			}
			if err == nil || catalogue.TroubleOf(err).Passes() && last != nil && last.String() != route.link {
				route.address = last // storage that is busy or down has not refused it
			}
			return r, err
		}
		if route.refused++; route.refused < renewals {
			continue
		}
		if signed { // the address may be tied to the server that asked for it
			route.relayed = true
			continue
		}
		if status == http.StatusUnauthorized { // it wants a sign-in of its own
			return nil, catalogue.Gated
		}
		route.resume = time.Now().Add(min(defaultWait<<min(route.refused-renewals, 10), maxWait))
	}
}

func (route *Route) signedAddress(ctx context.Context) (*url.URL, error) {
	address, err := route.sign(ctx)
	if err != nil {
		return nil, err
	}
	parsed, err := url.Parse(address)
	if err != nil {
		return nil, catalogue.NoFile // err would repeat the address
	}
	return parsed, nil
}
