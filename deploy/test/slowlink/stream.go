package slowlink

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"time"
)

const (
	initialWindow = 10 * 1460 // ten TCP segments, which is also the most that is sent in one piece
	receiveBuffer = 4 << 20   // limits the window, and what a receiver may leave unread
	sendBuffer    = 256 << 10
	// No packets are lost, so the length of the shared queue is what signals congestion.
	growBelow   = 150 * time.Millisecond
	shrinkAbove = 250 * time.Millisecond
	// An idle connection's window halves for each round trip plus this margin, as on Linux.
	idleMargin = 200 * time.Millisecond
)

type connection struct {
	client, server net.Conn
	established    bool
	stopped        int // how many of its two streams have ended
}

func (c *connection) Close() error { return errors.Join(c.client.Close(), c.server.Close()) }

// piece is some bytes of a stream, or its end if there are none.
type piece struct {
	data    []byte
	arrives time.Time
	count   *tally
	trip    int // the serial round trip that it belongs to
}

// stream is one direction of a connection. The link's mutex guards it.
type stream struct {
	link     *Link
	conn     *connection
	upstream bool
	lane     *lane
	changed  *sync.Cond

	unsent, inFlight                 []piece
	buffered, unacknowledged, unread int // bytes
	held                             int // how many pieces at the end of unsent are waiting for Step
	window                           int
	lastSent                         time.Time
	stopped                          bool
}

func (l *Link) newStream(c *connection, upstream bool) *stream {
	s := &stream{link: l, conn: c, upstream: upstream, lane: &l.down, changed: sync.NewCond(&l.mu), window: initialWindow, lastSent: time.Now()}
	from, to := c.server, c.client
	if upstream {
		s.lane, from, to = &l.up, to, from
	}
	l.streams[s] = struct{}{}
	go s.read(from)
	go s.deliver(to)
	return s
}

func (s *stream) read(from net.Conn) {
	buffer := make([]byte, initialWindow)
	for {
		n, err := from.Read(buffer)
		if n > 0 && !s.enqueue(bytes.Clone(buffer[:n])) {
			return
		}
		if err != nil {
			s.enqueue(nil)
			return
		}
	}
}

// enqueue adds data to the send buffer, waits until there is room for more, and reports whether the stream continues.
func (s *stream) enqueue(data []byte) bool {
	s.link.mu.Lock()
	defer s.link.mu.Unlock()
	p := piece{data: data, count: s.link.count}
	switch {
	case !s.upstream:
		p.trip = p.count.requested[s.conn]
	case s.conn.established:
		p.trip = p.count.RoundTrips + 1
	default:
		p.trip = p.count.RoundTrips + 2 // the handshake comes first
	}
	s.unsent = append(s.unsent, p)
	s.buffered += len(data)
	if s.upstream && s.link.config.Lockstep {
		s.held++
	}
	s.transmit()
	for s.buffered >= sendBuffer && !s.stopped {
		s.changed.Wait()
	}
	return !s.stopped
}

// transmit sends as much as the window allows.
func (s *stream) transmit() {
	defer s.changed.Broadcast()
	if s.link.cut || s.stopped || !s.conn.established {
		return
	}
	roundTrip := s.link.config.RoundTrip
	for len(s.unsent) > s.held && s.unacknowledged < s.window && s.unread < receiveBuffer {
		if s.unacknowledged == 0 {
			s.window = max(initialWindow, s.window>>(time.Since(s.lastSent)/(roundTrip+idleMargin)))
		}
		p := s.unsent[0]
		n := len(p.data)
		sent, queued := s.lane.reserve(n)
		p.arrives = sent.Add(roundTrip / 2)
		s.unsent, s.inFlight, s.lastSent = s.unsent[1:], append(s.inFlight, p), time.Now()
		windowLimited := s.buffered+s.unacknowledged >= s.window/2
		s.buffered -= n
		s.unacknowledged += n
		s.unread += n
		time.AfterFunc(time.Until(sent)+roundTrip, func() { s.acknowledge(n, queued, windowLimited) })
	}
}

func (s *stream) acknowledge(n int, queued time.Duration, windowLimited bool) {
	s.link.mu.Lock()
	defer s.link.mu.Unlock()
	s.unacknowledged -= n
	if queued > shrinkAbove {
		s.window = max(initialWindow, s.window-n/4)
	} else if queued < growBelow && windowLimited {
		s.window = min(receiveBuffer, s.window+n)
	}
	s.transmit()
}

func (s *stream) deliver(to net.Conn) {
	for data := s.next(); data != nil; data = s.next() {
		if _, err := to.Write(data); err != nil {
			break
		}
	}
	if half, ok := to.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	} else {
		_ = to.Close()
	}
	s.link.mu.Lock()
	defer s.link.mu.Unlock()
	s.stop()
}

// next waits for the next piece to arrive and counts it. It returns nil at the end of the stream.
func (s *stream) next() []byte {
	s.link.mu.Lock()
	defer s.link.mu.Unlock()
	for !s.stopped {
		if len(s.inFlight) == 0 || s.link.cut {
			s.changed.Wait()
			continue
		}
		p := s.inFlight[0]
		if wait := time.Until(p.arrives); wait > 0 {
			s.link.mu.Unlock()
			time.Sleep(wait)
			s.link.mu.Lock()
			continue
		}
		s.inFlight = s.inFlight[1:]
		s.unread -= len(p.data)
		if p.data != nil {
			s.record(p)
		}
		s.transmit()
		return p.data
	}
	return nil
}

func (s *stream) record(p piece) {
	if s.upstream {
		p.count.Up += int64(len(p.data))
		p.count.requested[s.conn] = max(p.count.requested[s.conn], p.trip)
		return
	}
	p.count.Down += int64(len(p.data))
	for ; p.count.RoundTrips < p.trip; p.count.RoundTrips++ {
		p.count.completed = append(p.count.completed, time.Now())
	}
}

func (s *stream) stop() {
	if s.stopped {
		return
	}
	s.stopped = true
	s.changed.Broadcast()
	delete(s.link.streams, s)
	if s.conn.stopped++; s.conn.stopped == 2 {
		delete(s.link.open, s.conn)
		_ = s.conn.Close()
	}
}
