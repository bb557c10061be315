package publicaddress

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/cluster/condition"
)

const (
	prefix      = "/workshop/probe/"
	header      = "Comfyume-Probe"
	escapedPath = "workflows%2Fname.json"
	// forgedClient, an address reserved for documentation, only arrives if a proxy believes its clients.
	forgedClient = "192.0.2.99"

	uploadSize    = 16 << 20
	announcedSize = 500_000_000 // never sent
)

type response struct {
	status   int
	header   http.Header
	body     string // the first part that arrived
	loopback bool
}

// send makes one request, which is a POST if it has a body. It follows no redirect.
func (t Target) send(ctx context.Context, path string, body io.Reader, size int64) (out response, err error) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		remote, ok := info.Conn.RemoteAddr().(*net.TCPAddr)
		out.loopback = ok && remote.IP.IsLoopback()
	}})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.URL+path, body)
	if err != nil {
		return out, err
	}
	req.Header = http.Header{header: {t.Token}, "X-Forwarded-For": {forgedClient}}
	if body != nil {
		req.Method, req.ContentLength = http.MethodPost, size
		req.Header.Set("Expect", "100-continue") // A refusal then arrives before the body is sent.
	}
	client := http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport:     &http.Transport{DialContext: t.Dialer.DialContext, TLSClientConfig: t.tlsConfig(), ExpectContinueTimeout: 2 * time.Second, TLSHandshakeTimeout: timeout},
	}
	defer client.CloseIdleConnections()
	resp, err := client.Do(req)
	if err != nil {
		return out, err
	}
	defer func() { _ = resp.Body.Close() }()
	start := make([]byte, 1024)
	n, _ := io.ReadAtLeast(resp.Body, start, 1) // Most responses have no body.
	out.status, out.header, out.body = resp.StatusCode, resp.Header, string(start[:n])
	return out, nil
}

func (t Target) tlsConfig() *tls.Config {
	return &tls.Config{RootCAs: t.Roots, MinVersion: tls.VersionTLS12}
}

func (t Target) checkForwarding(r response) (found []Result) {
	if r.header.Get(header+"-Path") != escapedPath {
		found = result(condition.ProxyBroken, "the proxy at %s decodes %%2F, so workflows can't be saved. In nginx, proxy_pass must end with the port, without a slash", t.URL)
	}
	client := r.header.Get(header + "-Client")
	if !r.loopback && (client == forgedClient || client == "::/64" || net.ParseIP(client).IsLoopback()) {
		found = append(found, result(condition.ProxyLimited, "the proxy at %s doesn't set X-Forwarded-For, so sign-in limits can't tell visitors apart", t.URL)...)
	}
	if r.header.Get(header+"-Secure") != "true" {
		found = append(found, result(condition.ProxyLimited, "the proxy at %s doesn't set X-Forwarded-Proto, so cookies aren't marked secure", t.URL)...)
	}
	return found
}

func (t Target) checkWebSocket(ctx context.Context) []Result {
	dialer := websocket.Dialer{NetDialContext: t.Dialer.DialContext, TLSClientConfig: t.tlsConfig()}
	conn, resp, err := dialer.DialContext(ctx, "wss"+strings.TrimPrefix(t.URL, "https")+prefix+"ws", http.Header{header: {t.Token}, "Origin": {t.URL}})
	if err == nil {
		defer func() { _ = conn.Close() }()
		conn.SetReadLimit(1024)
		deadline, _ := ctx.Deadline()
		if err = conn.SetReadDeadline(deadline); err == nil {
			_, _, err = conn.ReadMessage()
		}
	}
	switch {
	case err == nil:
		return nil
	case resp == nil || os.IsTimeout(err):
		return result(condition.AddressUnconfirmed, "a test WebSocket to %s got no answer (%v)", t.URL, err)
	}
	return result(condition.ProxyBroken, "the proxy at %s blocks WebSockets (HTTP %d), so ComfyUI can't show progress or results. It must use HTTP/1.1 and pass the Host, Upgrade and Connection headers", t.URL, resp.StatusCode)
}

func (t Target) checkUpload(ctx context.Context) []Result {
	const tooLarge = "the proxy at %s refuses a %d MB upload (HTTP %d). In nginx, set client_max_body_size to 0"
	r, err := t.send(ctx, prefix+"upload", bytes.NewReader(make([]byte, uploadSize)), uploadSize)
	switch {
	case err != nil:
		return result(condition.AddressUnconfirmed, "a test upload didn't finish (%v)", err)
	case r.status == http.StatusRequestEntityTooLarge:
		return result(condition.ProxyBroken, tooLarge, t.URL, uploadSize>>20, r.status)
	case r.header.Get(header+"-Size") != strconv.Itoa(uploadSize):
		return result(condition.ProxyBroken, "a test upload to %s didn't arrive whole (HTTP %d)", t.URL, r.status)
	}
	// A proxy refuses by the announced length. If it accepts, the short body ends the request with an error.
	if r, err := t.send(ctx, prefix+"upload", bytes.NewReader(make([]byte, 64<<10)), announcedSize); err == nil && r.status == http.StatusRequestEntityTooLarge {
		return result(condition.ProxyLimited, tooLarge, t.URL, announcedSize/1_000_000, r.status)
	}
	return nil
}

func (t Target) checkEvents(ctx context.Context) []Result {
	if r, err := t.send(ctx, prefix+"events", nil, 0); err != nil || !strings.HasPrefix(r.body, ":") {
		return result(condition.ProxyLimited, "live updates didn't arrive through %s, so the dashboard may freeze. Turn off the proxy's response buffering", t.URL)
	}
	return nil
}
