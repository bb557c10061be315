package local

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/roles/comfy"
)

// Bounds of waiting for the workshop.
const (
	answerWithin = 20 * time.Second       // of a question of our own
	awayFor      = 30 * time.Second       // a program's request waits for a workshop that is away
	dialAgain    = 300 * time.Millisecond // then it is tried again
	maxAnswer    = 4 << 20                // bytes of an answer to a question of our own
)

// door passes requests on.
type door struct {
	to      *url.URL // the workshop
	token   string
	guard   guard
	screen  *screen
	jar     http.CookieJar // how far we have seen: another gateway must not know less
	forward *httputil.ReverseProxy
	queued  chan struct{} // one token when there is something to watch
	ended   sync.Once     // that the token has
	asks    http.Client   // our own questions; it takes the token nowhere else
}

func newDoor(to *url.URL, _ net.Addr, s *screen) *door {
	jar, _ := cookiejar.New(nil) // never fails
	d := &door{to: to, guard: newGuard(), screen: s, jar: jar, queued: make(chan struct{}, 1)}
	d.asks.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	d.asks.Transport = newTransport()
	carry := newTransport()
	carry.DialContext = d.patientDial
	carry.MaxIdleConnsPerHost = 16
	d.forward = &httputil.ReverseProxy{Rewrite: d.sign, Transport: carry, ModifyResponse: d.heard, ErrorHandler: d.failed, ErrorLog: quiet()}
	return d
}

// newTransport returns a transport that notices a dead HTTP/2 connection, for example after a
// laptop has changed networks. Otherwise every later request would wait on that connection too.
func newTransport() *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone() //nolint:errcheck,forcetypeassert // what the standard library says it is
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: answerWithin, PingTimeout: silentFor / 2}
	return t
}

// quiet is for what a program's broken connections make a server say.
func quiet() *log.Logger { return log.New(io.Discard, "", 0) }

func (d *door) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case !d.guard.lets(r):
		w.WriteHeader(http.StatusForbidden)
	case strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		d.socket(w, r)
	default:
		d.forward.ServeHTTP(w, r)
	}
}

// sign makes a program's request the person's. What browsers say of where they are is about
// this address, not about the workshop's.
func (d *door) sign(r *httputil.ProxyRequest) {
	r.SetURL(d.to)
	r.Out.URL.RawQuery = r.In.URL.RawQuery // pages ask for preview=webp;90, which Go would leave out
	for _, name := range []string{"Cookie", "Origin", "Referer", "Sec-Fetch-Site", "Sec-Fetch-Mode", "Sec-Fetch-Dest", "Sec-Fetch-User", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		r.Out.Header.Del(name)
	}
	r.Out.Header.Set("Authorization", "Bearer "+d.token)
	for _, c := range d.jar.Cookies(d.to) {
		r.Out.AddCookie(c)
	}
}

// heard looks at an answer on its way back.
func (d *door) heard(r *http.Response) error {
	d.jar.SetCookies(d.to, r.Cookies())
	for _, name := range []string{"Set-Cookie", "Strict-Transport-Security", "Www-Authenticate", "Clear-Site-Data"} {
		r.Header.Del(name)
	}
	switch {
	case r.StatusCode == http.StatusUnauthorized:
		d.ended.Do(func() {
			d.screen.say("%s no longer accepts your API token. Ask your instructor for a new one, then restart this command.", d.to.Host)
		})
	case r.StatusCode == http.StatusOK && r.Request.Method == http.MethodPost && strings.HasSuffix(r.Request.URL.Path, "/prompt"):
		d.look()
	}
	return nil
}

// look has the progress watched.
func (d *door) look() {
	select {
	case d.queued <- struct{}{}:
	default:
	}
}

// failed answers a program in ComfyUI's own form when the workshop does not.
func (d *door) failed(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil { // the program has gone
		return
	}
	d.screen.trouble("Can't reach %s (%v). Try again from your app in a moment.", d.to.Host, cause(err))
	p := comfy.NewPromptError("unavailable", "Can't reach the workshop. Try again in a moment.", d.to.Host)
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(http.StatusBadGateway)
	_, _ = w.Write(p.Encode()) // a program that has gone reads nothing
}

// patientDial waits for a workshop that restarts: nothing was sent yet, so nothing happens
// twice, and a program that gives up at the first error notices nothing.
func (d *door) patientDial(ctx context.Context, network, addr string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: answerWithin}
	for end := time.Now().Add(awayFor); ; {
		conn, err := dialer.DialContext(ctx, network, addr)
		if err == nil {
			d.screen.well("Reconnected to %s.", d.to.Host)
			return conn, nil
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return nil, err
		}
		d.screen.trouble("Can't reach %s (%v). Retrying…", d.to.Host, cause(err))
		select {
		case <-ctx.Done():
		case <-time.After(dialAgain):
		}
	}
}

// ask reads a JSON answer of the workshop into out, if it is one.
func (d *door) ask(ctx context.Context, path string, out any) (code int, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, d.to.JoinPath(path).String(), nil)
	if err != nil {
		return 0, err
	}
	r.Header.Set("Authorization", "Bearer "+d.token)
	answer, err := d.asks.Do(r)
	if err != nil {
		return 0, err
	}
	defer discard(answer.Body)
	if out != nil && answer.StatusCode == http.StatusOK {
		err = json.NewDecoder(io.LimitReader(answer.Body, maxAnswer)).Decode(out)
	}
	return answer.StatusCode, err
}

// cause is the end of a chain of errors: "connection refused" without what was asked.
func cause(err error) error {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err
		}
		err = inner
	}
}
