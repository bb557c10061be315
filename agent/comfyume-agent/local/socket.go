package local

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/fasthttp/websocket"
	"github.com/google/uuid"
)

// Bounds of a socket.
const (
	maxFrame    = 256 << 20 // bytes: pictures that are results travel in one
	maxSaid     = 1 << 20   // bytes of what a program says
	pingEvery   = 20 * time.Second
	silentFor   = time.Minute
	writeWithin = time.Minute // for a program, or the workshop, to take one frame
)

// socket is one program's, which stays open while the workshop is away: it comes back under
// the same name, and the workshop tells what was missed.
type socket struct {
	door    *door
	path    string // with its query
	program *websocket.Conn

	mu       sync.Mutex
	workshop *websocket.Conn // now
	first    []byte          // what the program said first: only then it can say what it understands
}

// socket joins a program's socket with one of the workshop.
func (d *door) socket(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if query.Get("clientId") == "" {
		query.Set("clientId", uuid.NewString()) // or it would be another's after the workshop was away
	}
	s := &socket{door: d, path: (&url.URL{Path: r.URL.Path, RawQuery: query.Encode()}).String()}
	conn, answer, err := s.dial(r.Context())
	if err != nil {
		if answer == nil {
			d.failed(w, r, err)
			return
		}
		w.WriteHeader(answer.StatusCode)
		return
	}
	s.workshop = conn
	up := websocket.Upgrader{CheckOrigin: func(*http.Request) bool { return true }, ReadBufferSize: 4 << 10, WriteBufferSize: 64 << 10} // the guard has looked
	if s.program, err = up.Upgrade(w, r, nil); err != nil {
		_ = conn.Close()
		return
	}
	ctx, end := context.WithCancel(r.Context())
	var wg sync.WaitGroup
	wg.Go(func() { defer end(); s.listen() })
	wg.Go(func() { s.keepAlive(ctx) })
	s.tell(ctx)
	end()
	_ = s.program.Close()
	wg.Wait()
}

// dial opens the workshop's side.
func (s *socket) dial(ctx context.Context) (*websocket.Conn, *http.Response, error) {
	to := *s.door.to
	to.Scheme = map[string]string{"http": "ws", "https": "wss"}[to.Scheme]
	dialer := websocket.Dialer{NetDialContext: s.door.patientDial, Proxy: http.ProxyFromEnvironment, HandshakeTimeout: awayFor + answerWithin, ReadBufferSize: 64 << 10}
	conn, answer, err := dialer.DialContext(ctx, to.String()+s.path, http.Header{"Authorization": {"Bearer " + s.door.token}})
	if err != nil {
		return nil, answer, err
	}
	conn.SetReadLimit(maxFrame)
	alive := func() error { return conn.SetReadDeadline(time.Now().Add(silentFor)) }
	conn.SetPongHandler(func(string) error { return alive() })
	return conn, answer, alive()
}

// tell passes on what the workshop says, until the program has gone.
func (s *socket) tell(ctx context.Context) {
	defer func() { _ = s.now().Close() }()
	defer context.AfterFunc(ctx, func() { _ = s.now().Close() })()
	for {
		kind, said, err := s.now().ReadMessage()
		switch {
		case err == nil:
			if kind == websocket.TextMessage {
				s.door.screen.hear(said)
			}
			_ = s.program.SetWriteDeadline(time.Now().Add(writeWithin)) // fails only when closed
			if s.program.WriteMessage(kind, said) != nil {
				return
			}
		case ctx.Err() != nil || !s.again(ctx):
			return
		}
	}
}

// again comes back to a workshop that was lost.
func (s *socket) again(ctx context.Context) bool {
	_ = s.now().Close()
	for {
		conn, answer, err := s.dial(ctx)
		switch {
		case err == nil:
			s.mu.Lock()
			defer s.mu.Unlock()
			s.workshop = conn
			if s.first != nil {
				_ = conn.WriteMessage(websocket.TextMessage, s.first) // one that is broken is noticed by who reads
			}
			return ctx.Err() == nil
		case answer != nil && (answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden):
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(dialAgain):
		}
	}
}

// listen passes on what the program says, until it has gone.
func (s *socket) listen() {
	s.program.SetReadLimit(maxSaid)
	for begun := false; ; begun = true {
		kind, said, err := s.program.ReadMessage()
		if err != nil {
			return
		}
		s.mu.Lock()
		if !begun && kind == websocket.TextMessage {
			s.first = said
		}
		_ = s.workshop.SetWriteDeadline(time.Now().Add(writeWithin))
		_ = s.workshop.WriteMessage(kind, said) // a workshop that is away forgets what pages said
		s.mu.Unlock()
	}
}

// keepAlive notices a workshop that died without a word.
func (s *socket) keepAlive(ctx context.Context) {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			err := s.now().WriteControl(websocket.PingMessage, nil, time.Now().Add(writeWithin))
			if err != nil && !errors.Is(err, websocket.ErrCloseSent) {
				_ = s.now().Close() // who reads it comes back
			}
		}
	}
}

func (s *socket) now() *websocket.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.workshop
}
