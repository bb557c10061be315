package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/fasthttp/websocket"
)

// The largest that is read of a socket: pictures travel in one frame, and a
// message can hold a long text that a node shows.
const (
	MaxFrame   = 128 << 20
	MaxMessage = 32 << 20
)

// ErrSocketClosed is what Read returns after Close.
var ErrSocketClosed = errors.New("the WebSocket is closed")

// Event is what a socket delivers: either a Message or a Frame.
type Event struct {
	Message *events.Message
	Frame   *events.Frame

	Received time.Time // set by a reader that queues events for later
}

// Socket is one connection to a server's /ws. Events come in the server's order.
// A socket that has failed stays failed: dial anew.
type Socket struct {
	conn   *websocket.Conn
	events chan Event    // closed by receive
	done   chan struct{} // closed by Close
	once   sync.Once
	wg     sync.WaitGroup
	err    error // set before events is closed
}

// Dial opens a socket as clientID and sends flags first, as a server demands of
// those who want more than the oldest protocol. Nil flags send none. ctx bounds
// the opening only.
func (c *Client) Dial(ctx context.Context, clientID string, flags map[string]any) (*Socket, error) {
	u := *c.base
	u.Scheme = map[string]string{"http": "ws", "https": "wss"}[u.Scheme]
	u.Path += "/ws"
	u.RawQuery = url.Values{"clientId": {clientID}}.Encode()
	var line *opening
	dialer := websocket.Dialer{
		NetDialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := c.dial(ctx, network, addr)
			line = &opening{conn, maxHeader}
			return line, err
		},
		HandshakeTimeout: 2 * time.Minute, // a server that loads a model answers late
		ReadBufferSize:   64 << 10,
	}
	header := http.Header{}
	if c.sign != "" {
		header.Set("Authorization", c.sign)
	}
	conn, resp, err := dialer.DialContext(ctx, u.String(), header)
	if err != nil {
		if resp != nil {
			return nil, fmt.Errorf("WebSocket connection failed: %w", &StatusError{Method: "GET", Path: "/ws", Status: resp.StatusCode})
		}
		return nil, fmt.Errorf("WebSocket connection failed: %w", err)
	}
	line.left = open
	conn.SetReadLimit(MaxFrame)
	if flags != nil {
		if err := conn.WriteMessage(websocket.TextMessage, events.FeatureFlags(flags).Encode()); err != nil {
			conn.Close()
			return nil, fmt.Errorf("WebSocket connection failed: %w", err)
		}
	}
	s := &Socket{conn: conn, events: make(chan Event, 16), done: make(chan struct{})}
	s.wg.Go(func() { s.receive(c) })
	s.wg.Go(func() { s.ping(c.idle) })
	return s, nil
}

// Read waits for the next event. When the socket is lost it returns the events
// that had arrived, then the reason.
func (s *Socket) Read(ctx context.Context) (Event, error) {
	select {
	case e, ok := <-s.events:
		if !ok {
			return Event{}, s.err
		}
		return e, nil
	case <-ctx.Done():
		return Event{}, ctx.Err()
	}
}

// Part says goodbye to the server and waits for nothing; Read fails when the
// server has ended its side. Close must be called all the same.
func (s *Socket) Part() {
	bye := websocket.FormatCloseMessage(websocket.CloseNormalClosure, "")
	_ = s.conn.WriteControl(websocket.CloseMessage, bye, time.Now().Add(time.Second)) // one that is broken has ended
}

// Close ends the socket and waits for its goroutines. It may be called again.
func (s *Socket) Close() error {
	s.once.Do(func() {
		close(s.done)
		s.Part()
		_ = s.conn.Close() // the other side may be gone already; there is nothing to do about it
	})
	s.wg.Wait()
	return nil
}

// receive is the only reader of the connection. What it cannot understand it
// passes over: one odd message of a custom node must not end the relay.
func (s *Socket) receive(c *Client) {
	defer close(s.events)
	alive := func() { _ = s.conn.SetReadDeadline(time.Now().Add(c.idle)) } // fails only when closed
	s.conn.SetPongHandler(func(string) error { alive(); return nil })
	for {
		alive()
		kind, raw, err := s.next()
		if err != nil {
			s.fail(err)
			return
		}
		e, err := parseEvent(kind, raw)
		if err != nil {
			c.log.Warn("skipping an invalid WebSocket message from ComfyUI", "bytes", len(raw), "err", err)
			continue
		}
		select {
		case s.events <- e:
		case <-s.done:
			s.fail(ErrSocketClosed)
			return
		}
	}
}

// next reads one message or frame whole.
func (s *Socket) next() (kind int, raw []byte, err error) {
	kind, r, err := s.conn.NextReader()
	if err != nil {
		return 0, nil, err
	}
	if kind == websocket.TextMessage {
		r = io.LimitReader(r, MaxMessage+1)
	}
	raw, err = io.ReadAll(r)
	if err == nil && kind == websocket.TextMessage && len(raw) > MaxMessage {
		err = rawjson.ErrTooLarge
	}
	return kind, raw, err
}

func (s *Socket) fail(err error) {
	select {
	case <-s.done:
		s.err = ErrSocketClosed
	default:
		s.err = fmt.Errorf("WebSocket connection lost: %w", err)
	}
}

func parseEvent(kind int, raw []byte) (Event, error) {
	if kind == websocket.BinaryMessage {
		f, err := events.ParseFrame(raw)
		return Event{Frame: &f}, err
	}
	m, err := events.ParseMessage(raw)
	return Event{Message: &m}, err
}

// ping keeps middle boxes and the other side aware of a quiet socket.
func (s *Socket) ping(idle time.Duration) {
	tick := time.NewTicker(min(25*time.Second, idle/3))
	defer tick.Stop()
	for {
		select {
		case <-s.done:
			return
		case <-tick.C:
			if s.conn.WriteControl(websocket.PingMessage, nil, time.Now().Add(10*time.Second)) != nil {
				return // receive learns of it, too
			}
		}
	}
}
