package gateway

import (
	"context"
	"html/template"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"time"
)

// StandbyState is what a SpareProxy needs to know.
type StandbyState interface {
	// Serving reports whether this standby has taken over.
	Serving() bool
	// UsualAddress is where the workshop is otherwise, or "".
	UsualAddress() string
}

// SpareProxy serves a standby's spare address: its gateway after a takeover, and otherwise only a health page.
type SpareProxy struct {
	standby StandbyState
	proxy   httputil.ReverseProxy
}

// NewSpareProxy returns a proxy for the gateway at a loopback HOST:PORT.
func NewSpareProxy(gateway string, standby StandbyState) *SpareProxy {
	return &SpareProxy{standby: standby, proxy: httputil.ReverseProxy{
		Transport:     &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 32, IdleConnTimeout: 2 * time.Second},
		FlushInterval: -1,
		ErrorLog:      log.New(io.Discard, "", 0), // Its errors are visitors who left.
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL = &url.URL{Scheme: "http", Host: gateway, Opaque: r.In.RequestURI}
			if strings.HasPrefix(r.In.RequestURI, "//") { // Opaque would read it as a host.
				r.Out.URL.Opaque = "//" + r.In.Host + r.In.RequestURI
			}
			r.SetXForwarded()
		},
	}}
}

var sparePage = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="dark">
<meta http-equiv="refresh" content="10"><title>Spare address</title>
<body style="font: 1.1rem/1.5 system-ui; max-width: 32rem; margin: 15vh auto; padding: 1rem">
<h1>The spare address is working</h1>
<p>The class isn't running here at the moment. If your instructor moves it here, this page will open it automatically.</p>
{{with .}}<p><a href="{{.}}">Open the usual address</a></p>{{end}}
`))

func (p *SpareProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !p.standby.Serving() {
		w.Header().Set("Comfyume-Standby", "idle") // Open pages then point to the usual address.
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		if r.URL.Path != "/healthz" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_ = sparePage.Execute(w, p.standby.UsualAddress()) // It only fails if the visitor has left.
		return
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	watcher.Go(func() {
		p.awaitHandBack(ctx)
		cancel()
	})
	w.Header()["Content-Type"] = nil // Don't guess one.
	p.proxy.ServeHTTP(w, r.WithContext(ctx))
}

// awaitHandBack returns a few seconds after a hand-back, so that the request for it is still answered.
func (p *SpareProxy) awaitHandBack(ctx context.Context) {
	for serving := true; serving; {
		serving = p.standby.Serving()
		select {
		case <-ctx.Done():
			return
		case <-time.After(3 * time.Second):
		}
	}
}
