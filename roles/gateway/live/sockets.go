package live

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/fasthttp/websocket"
	"github.com/google/uuid"
	"github.com/valyala/fasthttp"
)

// Bounds of one socket.
const (
	pingEvery   = 25 * time.Second
	pongWithin  = 70 * time.Second
	writeWithin = 20 * time.Second // for each pieceSize of a frame
	byeWithin   = time.Second
	pieceSize   = 16 << 10 // bytes
	softQueue   = 16       // frames waiting over which an older preview gives way to a newer
	hardQueue   = 4096     // frames waiting over which the socket is too slow to keep
	maxSaid     = 16 << 10 // bytes of a page's message; a longer one is passed over
	maxHeard    = 10       // messages of a page that are read
)

// The frames of an animated preview come in bursts and each is shown, so they give way to newer
// ones only when this much is waiting.
const (
	animationQueue   = 256     // frames
	animationBacklog = 2 << 20 // bytes
)

// lane is what a frame that is not of its own kind supersedes: the older one of
// its lane and prompt.
type lane byte

const (
	noLane lane = iota
	previewLane
	progressLane
	stateLane
	jobProgressLane
	animationLane
	pongLane
)

// lanes are those of what a job says, by type.
var lanes = map[string]lane{events.TypePreview: previewLane, events.TypeProgress: progressLane, events.TypeProgressState: stateLane}

// frame is a message that waits to be written to one socket.
type frame struct {
	kind   int // websocket.TextMessage and so on
	lane   lane
	prompt string // with a lane
	node   string // of a preview that names one: it supersedes only that node's
	data   []byte // shared by sockets: never written to

	barrier <-chan struct{} // if set, nothing is written: later frames wait until it is closed
	held    bool            // delayed by a barrier, so it is no sign of a slow connection
}

// sock is one open page. Several may share a client id: a reconnect overlaps
// the connection it replaces. One goroutine reads it and one writes.
type sock struct {
	h      *Hub
	user   cluster.User
	client string
	id     signin.Identity // who opened it, and by what
	conn   *websocket.Conn
	filter *redact.Filter

	wantsHeartbeat atomic.Bool

	// Under the hub's lock.
	metadata bool   // wants previews that name their node
	upTo     int64  // it follows jobs of other pages up to this number,
	came     int64  // and those made before this, in Unix ms: this gateway may hear of them later
	attends  bool   // it understands what the instructor says
	shares   string // see subscription
	all      bool   // it follows every job of the user

	started map[string]bool // running jobs whose execution_start it was sent, by prompt ID; under the hub's lock

	sentClass, sentShares []byte // the last message of each kind; under audience.sendingClass

	wantsChanges bool              // under the hub's lock
	sentVersions map[string]uint64 // under audience.sendingClass

	wake chan struct{} // one token when there is something to write, or nothing ever again

	mu      sync.Mutex
	queue   []frame
	waiting int  // bytes in it and in the frame that is being written
	gone    bool // closed, or about to be

	barriers []<-chan struct{} // those that were still open when the last frame was queued
	held     int               // number of held frames in the queue
}

func newSock(h *Hub, u cluster.User, id signin.Identity, client string) *sock {
	return &sock{h: h, user: u, id: id, client: client, started: map[string]bool{}, wake: make(chan struct{}, 1)}
}

// looks reports whether it is the instructor's, who looks at the user's ComfyUI. Its id is
// none that a page of theirs has: what that one missed is kept for it.
func (s *sock) looks() bool { return s.id.LooksAt() != "" }

// spare are buffers that sockets write with, one at a time.
var spare sync.Pool

// Socket is GET /ws.
func (h *Hub) Socket(c *web.Call) {
	if !web.IsUpgrade(c.RequestCtx) {
		c.Plain(fasthttp.StatusBadRequest, "400: Bad Request")
		return
	}
	if h.crowded(c.User) {
		c.Fail(cluster.Errorf(cluster.Quota, "You already have %d tabs or apps connected. Close some and try again.", maxSockets))
		return
	}
	client := string(c.QueryArgs().Peek("clientId"))
	if client == "" || c.ID.LooksAt() != "" || len(client) > jobview.MaxClientID || strings.ContainsFunc(client, func(r rune) bool { return r < 0x20 }) {
		client = strings.ReplaceAll(uuid.NewString(), "-", "")
	}
	s := newSock(h, c.User, c.ID, client)
	s.filter = redact.For(c)
	up := websocket.FastHTTPUpgrader{
		WriteBufferPool: &spare,
		// web.SameOrigin has judged the origin already.
		CheckOrigin: func(*fasthttp.RequestCtx) bool { return true },
	}
	if err := up.Upgrade(c.RequestCtx, s.serve); err != nil {
		h.log.Debug("could not open a WebSocket", "user", c.User, "err", err)
	}
}

// serve runs a socket until it is closed.
func (s *sock) serve(conn *websocket.Conn) {
	s.conn = conn
	if !s.h.join(s) {
		_ = conn.Close()
		return
	}
	defer s.h.part(s)
	s.run()
}

func (s *sock) run() {
	var writing sync.WaitGroup
	writing.Go(s.write)
	s.read()
	s.drop()
	writing.Wait()
}

// read returns when the page is gone, or silent for too long. A page's feature flags mean
// something when they are the first thing it says, and that it listens to the instructor
// soon after. Nothing else does.
func (s *sock) read() {
	heard := func() error { return s.conn.SetReadDeadline(time.Now().Add(pongWithin)) }
	s.conn.SetPongHandler(func(about string) error {
		if about != "" {
			s.h.answered(s, about)
		}
		return heard()
	})
	s.conn.SetPingHandler(func(said string) error {
		s.enqueue(frame{kind: websocket.PongMessage, lane: pongLane, data: []byte(said)})
		return heard()
	})
	for n := 0; heard() == nil; n++ {
		kind, r, err := s.conn.NextReader()
		if err != nil {
			return
		}
		if n >= maxHeard || kind != websocket.TextMessage {
			continue // the next one passes over the rest of it
		}
		raw, err := io.ReadAll(io.LimitReader(r, maxSaid+1))
		if err != nil {
			return
		}
		if len(raw) <= maxSaid {
			s.said(raw, n == 0)
		}
	}
}

// said reads what a page says.
func (s *sock) said(raw []byte, first bool) {
	m, err := events.ParseMessage(raw)
	if err == nil && m.Type == events.TypeWorkshop {
		var wants subscription
		if json.Unmarshal(m.Data, &wants) != nil {
			wants = subscription{}
		}
		s.h.attend(s, wants)
	}
	if err != nil || m.Type != events.TypeFeatureFlags || !first {
		return
	}
	var flags struct {
		Metadata bool `json:"supports_preview_metadata"`
	}
	if json.Unmarshal(m.Data, &flags) != nil {
		flags.Metadata = false // as odd flags are to a ComfyUI: it answers
	}
	s.h.greet(s, flags.Metadata)
}

func (s *sock) send(m events.Message) {
	s.enqueue(frame{kind: websocket.TextMessage, data: m.Encode()})
}

// ask has the page say when it has got what was sent until now.
func (s *sock) ask(about string) {
	s.enqueue(frame{kind: websocket.PingMessage, data: []byte(about)})
}

// enqueue never blocks. Of what a slow page may miss it gets the newest; one that
// cannot even take what is in order is dropped and will connect again.
func (s *sock) enqueue(f frame) {
	s.mu.Lock()
	if s.gone {
		s.mu.Unlock()
		return
	}
	if s.congested(f.lane) {
		s.supersede(f)
	}
	s.markHeld(&f)
	s.queue = append(s.queue, f)
	s.waiting += len(f.data)
	full := len(s.queue) > hardQueue
	s.mu.Unlock()
	if full {
		s.drop()
	}
	s.rouse()
}

// congested reports whether a new frame of a lane must replace an older one.
func (s *sock) congested(l lane) bool {
	switch l {
	case noLane:
		return false
	case pongLane:
		return true
	case animationLane:
		return s.burstLimitReached()
	default:
		return len(s.queue)-s.held >= softQueue
	}
}

func (s *sock) burstLimitReached() bool {
	return len(s.queue) >= animationQueue || s.waiting >= animationBacklog
}

func (s *sock) rouse() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// supersede takes the frame out that f is the newer of.
func (s *sock) supersede(f frame) {
	at := slices.IndexFunc(s.queue, func(q frame) bool { return q.lane == f.lane && q.prompt == f.prompt && q.node == f.node })
	if at >= 0 {
		s.waiting -= len(s.queue[at].data)
		s.uncountHeld(s.queue[at])
		s.queue = slices.Delete(s.queue, at, at+1)
	}
}

// write sends what waits, and a ping now and then, until the socket is closed. A
// line of any speed gets a large result whole, as long as that takes.
func (s *sock) write() {
	defer s.conn.Close()
	ping := time.NewTicker(pingEvery)
	defer ping.Stop()
	heartbeat := time.NewTicker(heartbeatEvery)
	defer heartbeat.Stop()
	for written := 0; ; {
		f, more, last := s.next(written)
		switch {
		case more:
			if s.put(f) != nil {
				s.drop()
				return
			}
			written = len(f.data)
			continue
		case last:
			return
		}
		written = 0
		select {
		case <-s.wake:
		case <-heartbeat.C:
			s.sendHeartbeat()
		case <-ping.C:
			s.enqueue(frame{kind: websocket.PingMessage})
		}
	}
}

// put writes one frame.
func (s *sock) put(f frame) error {
	if f.barrier != nil {
		<-f.barrier
		return nil
	}
	f.data = s.withoutKeys(f)
	end := time.Now().Add(writeWithin * time.Duration(1+len(f.data)/pieceSize))
	if len(f.data) > pieceSize { // the page answers no ping before all of it has come
		if err := s.conn.SetReadDeadline(end.Add(pongWithin)); err != nil {
			return err
		}
	}
	if err := s.conn.SetWriteDeadline(end); err != nil {
		return err
	}
	return s.conn.WriteMessage(f.kind, f.data)
}

// next takes the first frame that waits, after one of so many bytes was written.
// last says that there will be no other.
func (s *sock) next(written int) (f frame, more, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting -= written
	if len(s.queue) == 0 {
		s.queue = nil
		return f, false, s.gone
	}
	f, s.queue[0] = s.queue[0], frame{}
	s.queue = s.queue[1:]
	s.uncountHeld(f)
	return f, true, false
}

// discard forgets what waits.
func (s *sock) discard() {
	for _, f := range s.queue {
		s.waiting -= len(f.data)
	}
	s.queue, s.held = nil, 0
}

// drop ends a socket without a word and without waiting.
func (s *sock) drop() {
	s.mu.Lock()
	s.gone = true
	s.discard()
	s.mu.Unlock()
	_ = s.conn.Close()
	s.rouse()
}

// bye ends a socket with a word. What waited is not sent any more; a message
// that is being written is, and if that takes long there is no word.
func (s *sock) bye(code int, reason string) {
	f := frame{kind: websocket.CloseMessage, data: websocket.FormatCloseMessage(code, reason)}
	s.mu.Lock()
	if s.gone {
		s.mu.Unlock()
		return
	}
	s.discard()
	s.queue, s.waiting, s.gone = []frame{f}, s.waiting+len(f.data), true
	s.mu.Unlock()
	time.AfterFunc(byeWithin, s.drop)
	s.rouse()
}

// backlog is how many bytes wait.
func (s *sock) backlog() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting
}
