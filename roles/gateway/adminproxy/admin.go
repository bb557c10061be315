package adminproxy

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Proxy gives the instructor the dashboard, which is a net/http handler as on every
// node's own site: its page to everybody, all that it shows and does to the instructor
// and assistants. The handler limits assistants; signin.Asker tells it who is asking.
type Proxy struct {
	cfg  Config
	life context.Context // of every request; over when the gateway closes
	end  context.CancelFunc

	mu     sync.Mutex
	closed bool
	asking map[*relayed]signin.Identity // whose handlers run
	open   sync.WaitGroup
}

// Config of a Proxy.
type Config struct {
	Handler func(actor string) http.Handler // the dashboard, as somebody; it may stream
	File    func(name string) bool          // reports whether a name needs no sign-in; "" is its page
	Login   *login.Pages
	Logger  *slog.Logger
}

// New makes a Proxy; Close ends what runs.
func New(cfg Config) *Proxy {
	p := &Proxy{cfg: cfg, asking: map[*relayed]signin.Identity{}}
	p.life, p.end = context.WithCancel(context.Background())
	return p
}

// Serve answers a request below /admin.
func (p *Proxy) Serve(ctx *fasthttp.RequestCtx, raw string) {
	switch {
	case raw == "/admin":
		web.Redirect(ctx, "/admin/", fasthttp.StatusMovedPermanently)
		return
	case !web.SameOrigin(ctx):
		web.Fail(ctx, web.ErrOtherSite)
		return
	case raw == login.TabAPI && (ctx.IsPost() || ctx.IsDelete()):
		p.cfg.Login.Tab(ctx)
		return
	case p.isShell(ctx, raw):
		p.relay(ctx, raw, signin.Identity{})
		return
	}
	id, err := p.cfg.Login.Identify(ctx)
	if err == nil {
		ctx.SetUserValue(web.UserKey, id.User)
		switch {
		case !id.Staff():
			err = cluster.Errorf(cluster.Forbidden, "Only the instructor can open the dashboard. Your workspace is at /%s/.", id.User)
		case !login.Steers(ctx, id):
			err = login.ErrNoTab
		}
	}
	switch code := cluster.CodeOf(err); {
	case err == nil:
		p.relay(ctx, raw, id)
	case web.Followed(ctx) && (code == cluster.Unauthorized || code == cluster.Forbidden):
		login.AskToSignIn(ctx, raw)
	default:
		login.NoTab(ctx, err)
	}
}

// relay gives one request to the dashboard, which is a net/http handler as on
// every node's own site, and streams what it writes, because its feed never ends.
func (p *Proxy) relay(ctx *fasthttp.RequestCtx, raw string, id signin.Identity) {
	req, err := adminRequest(ctx, raw, id)
	if err != nil {
		web.Plain(ctx, fasthttp.StatusBadRequest, "400: Bad Request")
		return
	}
	w := p.start(p.cfg.Handler(id.Actor()), req, id)
	if w == nil {
		web.Fail(ctx, cluster.Errorf(cluster.Unavailable, "The dashboard server is restarting."))
		return
	}
	web.AfterStream(ctx, w.leave)
	<-w.ready
	for k, vs := range w.sent {
		for i, v := range vs {
			if i == 0 {
				ctx.Response.Header.Set(k, v)
			} else {
				ctx.Response.Header.Add(k, v)
			}
		}
	}
	ctx.SetStatusCode(w.status)
	ctx.Response.ImmediateHeaderFlush = true // a feed may have nothing to say yet
	if w.length > 0 && !ctx.IsHead() {
		ctx.SetBodyStream(relayedBody{w}, w.length) // players and downloads need the length
		return
	}
	ctx.SetBodyStream(relayedBody{w}, -1)
}

// maxAdmin bounds what the dashboard may send, in bytes.
const maxAdmin = 16 << 20

func adminRequest(ctx *fasthttp.RequestCtx, raw string, id signin.Identity) (*http.Request, error) {
	path, err := url.PathUnescape(strings.TrimPrefix(raw, "/admin"))
	if err != nil {
		return nil, err
	}
	var body web.Held
	if id.User != "" { // public pages take no body
		if err := web.ReadBody(ctx, &body, maxAdmin); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequest(string(ctx.Method()), "http://site/", body.Reader())
	if err != nil {
		return nil, err
	}
	req.URL.Path, req.URL.RawQuery = path, string(ctx.URI().QueryString())
	req.Host = string(ctx.Host())
	for k, v := range ctx.Request.Header.All() {
		// What signs in at the gateway is nobody else's to see; where the page comes from
		// has been looked at, with all that proxies say of it.
		switch key := string(k); strings.ToLower(key) {
		case "authorization", "cookie", "origin", "sec-fetch-site":
		default:
			req.Header.Add(key, string(v))
		}
	}
	req.RemoteAddr = ctx.RemoteAddr().String()
	return req, nil
}

// start runs a handler; nil when the gateway is closing.
func (p *Proxy) start(h http.Handler, req *http.Request, id signin.Identity) *relayed {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	ctx, cancel := context.WithCancel(p.life)
	w := newRelayed(cancel)
	if req.URL.Path != "/api/password" { // It ends its own session, and must still be answered.
		p.asking[w] = id
	}
	// At the end a write that nobody takes must not hold the handler.
	stop := context.AfterFunc(p.life, func() { _ = w.read.CloseWithError(errors.New("the gateway is shutting down")) })
	p.open.Go(func() {
		defer cancel()
		defer stop()
		defer p.done(w)
		defer w.finish()
		defer func() {
			what := recover()
			if what == nil {
				return
			}
			if w.begun { // the browser must not take what it has for the whole response
				_ = w.write.CloseWithError(errors.New("the dashboard's response was aborted"))
			}
			w.WriteHeader(http.StatusInternalServerError)
			if err, ok := what.(error); !ok || !errors.Is(err, http.ErrAbortHandler) {
				p.cfg.Logger.Error("the dashboard panicked", "path", req.URL.Path, "panic", what, "stack", string(debug.Stack()))
			}
		}()
		h.ServeHTTP(w, req.WithContext(signin.WithAsker(ctx, id)))
	})
	return w
}

func (p *Proxy) done(w *relayed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.asking, w)
}

// Dismiss ends the requests of those who may not look any more: a feed goes on
// for as long as the page is open.
func (p *Proxy) Dismiss(holds func(signin.Identity) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for w, id := range p.asking {
		if id.User != "" && !holds(id) { // nobody's is the page itself
			w.leave()
			_ = w.read.CloseWithError(errors.New("the session has ended"))
		}
	}
}

// Close ends all requests and waits for their handlers, no longer than ctx.
func (p *Proxy) Close(ctx context.Context) {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.end()
	done := make(chan struct{})
	go func() { defer close(done); p.open.Wait() }()
	select {
	case <-done:
	case <-ctx.Done():
		p.cfg.Logger.Warn("a dashboard request did not finish before shutdown")
	}
}

// relayed is the http.ResponseWriter of one dashboard request: what the handler
// writes goes through a pipe to the connection, flush by flush.
type relayed struct {
	header http.Header
	sent   http.Header
	status int
	length int           // Content-Length; 0 if the handler set none
	ready  chan struct{} // closed at the first byte, or when the handler ends
	read   *io.PipeReader
	write  *io.PipeWriter
	begun  bool
	leave  context.CancelFunc // the browser is gone
}

func newRelayed(leave context.CancelFunc) *relayed {
	r, w := io.Pipe()
	return &relayed{header: http.Header{}, status: http.StatusOK, ready: make(chan struct{}), read: r, write: w, leave: leave}
}

func (b *relayed) Header() http.Header { return b.header }

func (b *relayed) WriteHeader(status int) {
	if b.begun {
		return
	}
	b.begun, b.status, b.sent = true, status, b.header.Clone()
	if n, err := strconv.Atoi(b.sent.Get("Content-Length")); err == nil {
		b.length = n
	}
	b.sent.Del("Content-Length")
	close(b.ready)
}

func (b *relayed) Write(p []byte) (int, error) {
	b.WriteHeader(http.StatusOK)
	return b.write.Write(p)
}

// Flush has nothing to hold back: the server flushes a body of unknown length after every read.
func (b *relayed) Flush() { b.WriteHeader(http.StatusOK) }

func (b *relayed) finish() {
	b.WriteHeader(http.StatusOK)
	_ = b.write.Close()
}

// relayedBody is what the handler writes. The server closes it when it has been sent, or at the
// first write after the browser has gone.
type relayedBody struct{ from *relayed }

func (s relayedBody) Read(p []byte) (int, error) { return s.from.read.Read(p) }

func (s relayedBody) Close() error {
	s.from.leave()
	return s.from.read.Close()
}

// isShell reports whether a request is for the dashboard's page or its scripts
// and styles: they show nothing of the workshop, and are everybody's. The page at
// its plain address is not among them: who opens that is asked to sign in first.
func (p *Proxy) isShell(ctx *fasthttp.RequestCtx, raw string) bool {
	name := strings.TrimPrefix(raw, login.AdminPrefix)
	return (ctx.IsGet() || ctx.IsHead()) && p.cfg.File != nil && p.cfg.File(name) && (name != "" || ctx.QueryArgs().Has("tab"))
}
