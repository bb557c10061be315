// Package h2 serves a fasthttp handler over HTTP/2. The protocol is net/http's: this package
// translates requests and responses, streaming both, and keeps a connection with many streams
// within the limits that apply to HTTP/1.1 connections.
//
//	server.go     taking over connections, and shutting down
//	admission.go  which requests run, wait or are refused
//	request.go    a stream as a fasthttp request
//	response.go   a fasthttp response as a stream
package h2

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// Protocol is HTTP/2's name in the TLS handshake.
const Protocol = "h2"

const (
	// maxStreams is how many requests a client may have open on a connection. It queues the rest itself.
	// Each costs about 20 kB, so 20 browsers with 150 each would take the gateway over 150 MB.
	maxStreams = 100
	// An upload moves one window per round trip: 84 Mbit/s at 300 ms. The connection's window
	// bounds its unread data, and is larger so that one stalled upload does not block other requests.
	streamWindow = 3 << 20
	connWindow   = 4<<20 - 1
	// frameSize is the protocol's minimum. Each connection keeps a read buffer of this size.
	frameSize = 16 << 10
	// headerSlack is how many times MaxHeaderBytes net/http decodes. It closes the connection
	// over a longer field, so the real limit is checked per request.
	headerSlack = 4
)

// Config of a Server. All fields are required.
type Config struct {
	Handler fasthttp.RequestHandler
	// ErrorHandler responds to a request that is malformed or whose header is too large.
	ErrorHandler   func(*fasthttp.RequestCtx, error)
	MaxHeaderBytes int
	ReadTimeout    time.Duration // for a request body, unless the handler sets a read deadline
	StallTimeout   time.Duration // for the client to accept each piece of a response
	IdleTimeout    time.Duration // for a connection without requests
	Logger         *slog.Logger
}

// Server serves the connections that fasthttp hands to ServeConn.
type Server struct {
	cfg      Config
	logger   fasthttp.Logger
	http     *http.Server
	incoming *handover
	start    sync.Once
	budget   budget
	conns    sync.Map // net.Conn to *connection
}

type connectionKey struct{}

// New returns a Server. It starts nothing before the first connection.
func New(cfg Config) *Server {
	debug := slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug) // clients cause these messages
	s := &Server{cfg: cfg, logger: debug, incoming: &handover{conns: make(chan net.Conn), closed: make(chan struct{})}}
	s.http = &http.Server{
		Handler: http.HandlerFunc(s.serveStream), ErrorLog: debug, DisableGeneralOptionsHandler: true,
		MaxHeaderBytes: headerSlack * cfg.MaxHeaderBytes, ReadTimeout: cfg.ReadTimeout, IdleTimeout: cfg.IdleTimeout,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams, MaxReadFrameSize: frameSize, WriteByteTimeout: cfg.StallTimeout,
			MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: connWindow,
		},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, s.connection(c))
		},
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(s.connection(c).closed)
			}
		},
	}
	return s
}

func (s *Server) connection(c net.Conn) *connection {
	stored, _ := s.conns.Load(c)
	conn, _ := stored.(*connection)
	return conn
}

// ServeConn serves a *tls.Conn that has negotiated Protocol, and returns when it is closed.
// It is a handler for fasthttp.Server.NextProto.
func (s *Server) ServeConn(c net.Conn) error {
	s.start.Do(func() {
		go func() { _ = s.http.Serve(s.incoming) }() // it fails only after Shutdown
	})
	conn := newConnection(c, &s.budget)
	s.conns.Store(c, conn)
	defer s.conns.Delete(c)
	select {
	case s.incoming.conns <- c:
		<-conn.closed
	case <-s.incoming.closed:
	}
	return nil
}

// Shutdown tells clients to send no more requests and waits for the open ones. When ctx ends,
// it closes the remaining connections.
func (s *Server) Shutdown(ctx context.Context) {
	_ = s.incoming.Close()
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close() // it reports only the listener's error
	}
}

// serveStream handles one request. Panicking with http.ErrAbortHandler resets only its stream.
func (s *Server) serveStream(w http.ResponseWriter, r *http.Request) {
	conn, _ := r.Context().Value(connectionKey{}).(*connection)
	admitted, err := conn.admit(r.Context(), headerSize(r), r.ContentLength)
	if err != nil {
		if errors.Is(err, errOverBudget) {
			s.cfg.Logger.Debug("refused an HTTP/2 request", "from", r.RemoteAddr, "err", err)
		}
		panic(http.ErrAbortHandler)
	}
	defer admitted.finish()
	if err := s.respond(w, r, admitted); err != nil {
		s.cfg.Logger.Debug("an HTTP/2 response was interrupted", "from", r.RemoteAddr, "err", err)
		panic(http.ErrAbortHandler)
	}
}

// handover is the listener through which net/http receives connections.
type handover struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (h *handover) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *handover) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

func (*handover) Addr() net.Addr { return &net.TCPAddr{} }
