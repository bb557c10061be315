package h2

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
)

// ErrHeaderTooLarge is passed to Config.ErrorHandler for a header over MaxHeaderBytes.
var ErrHeaderTooLarge = errors.New("the request header is too large")

var errContentLength = errors.New("the Content-Length header does not match the body")

// respond runs the handler and sends its response. After an error the stream must be reset.
func (s *Server) respond(w http.ResponseWriter, r *http.Request, t *ticket) error {
	control := http.NewResponseController(w)
	ctx := new(fasthttp.RequestCtx)
	ctx.Init2(&stream{conn: t.conn, request: r, control: control}, s.logger, true)
	defer ctx.Request.Reset()
	defer ctx.Response.Reset() // closes a body stream, also after a panic
	ctx.Response.Header.SetNoDefaultContentType(true)
	if err := s.translate(r, &ctx.Request); err != nil {
		s.cfg.ErrorHandler(ctx, err)
	} else {
		s.cfg.Handler(ctx)
	}
	_ = r.Body.Close() // discards what the handler has not read; it cannot fail
	if ctx.Hijacked() {
		return http.ErrNotSupported
	}
	out := &sender{w: w, control: control, timeout: s.cfg.StallTimeout}
	return out.send(r, &ctx.Response, t)
}

// headerSize is the approximate size of a request's header in HTTP/1.1.
func headerSize(r *http.Request) int {
	n := len(r.Method) + len(r.RequestURI) + len(r.Host)
	for name, values := range r.Header {
		for _, value := range values {
			n += len(name) + len(value) + len(": \r\n")
		}
	}
	return n
}

// translate fills in a fasthttp request. net/http has already joined the Cookie fields.
func (s *Server) translate(r *http.Request, req *fasthttp.Request) error {
	if headerSize(r) > s.cfg.MaxHeaderBytes {
		return ErrHeaderTooLarge
	}
	req.Header.SetProtocol(r.Proto)
	req.Header.SetMethod(r.Method)
	req.Header.SetRequestURI(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			// net/http treats an invalid length, or a stream that ends with its header, as an empty body.
			if name == fasthttp.HeaderContentLength && value != strconv.FormatInt(r.ContentLength, 10) {
				return errContentLength
			}
			req.Header.Add(name, value)
		}
	}
	req.Header.SetHost(r.Host)
	if r.ContentLength != 0 {
		req.SetBodyStream(r.Body, int(r.ContentLength))
	}
	uri := fasthttp.AcquireURI()
	defer fasthttp.ReleaseURI(uri)
	return uri.Parse(req.Header.Host(), req.Header.RequestURI())
}

// SignedIn records who sent a request, so that its connection counts towards that user's limit.
// It does nothing for HTTP/1.1.
func SignedIn(ctx *fasthttp.RequestCtx, user cluster.User) {
	if s, ok := ctx.Conn().(*stream); ok {
		s.conn.signedIn(user)
	}
}

// stream is what a handler gets from RequestCtx.Conn. None of its methods affects other streams.
// It is valid until the handler returns.
type stream struct {
	conn    *connection
	request *http.Request
	control *http.ResponseController
}

// Context ends when the client cancels the request or disconnects.
func (s *stream) Context() context.Context { return s.request.Context() }

// NetConn lets listener.Of find the shared connection.
func (s *stream) NetConn() net.Conn { return s.conn.Conn }

// Handshake and ConnectionState make RequestCtx.IsTLS true.
func (*stream) Handshake() error                       { return nil }
func (s *stream) ConnectionState() tls.ConnectionState { return *s.request.TLS }

func (s *stream) LocalAddr() net.Addr  { return s.conn.LocalAddr() }
func (s *stream) RemoteAddr() net.Addr { return s.conn.RemoteAddr() }

func (s *stream) SetReadDeadline(t time.Time) error { return s.control.SetReadDeadline(t) }

func (*stream) SetWriteDeadline(time.Time) error { return http.ErrNotSupported }
func (*stream) SetDeadline(time.Time) error      { return http.ErrNotSupported }
func (*stream) Read([]byte) (int, error)         { return 0, http.ErrNotSupported }
func (*stream) Write([]byte) (int, error)        { return 0, http.ErrNotSupported }
func (*stream) Close() error                     { return http.ErrNotSupported }
