// Package slowlink simulates a distant, narrow network link between loopback addresses. It is for tests.
//
// It models delay, one bandwidth in each direction that all connections share, the TCP handshake, slow start and its
// restart after an idle period, bounded buffers, and a cut. It loses no packets. PacketLink carries real TCP instead.
package slowlink

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Config describes a link. A bandwidth of zero is unlimited.
type Config struct {
	RoundTrip time.Duration
	Down, Up  int64 // bits per second towards the clients, and away from them
	// Lockstep holds back new connections, and whatever clients send, until Step is called.
	Lockstep bool
}

// Classroom is a classroom in Australia whose servers are in Europe.
var Classroom = Config{RoundTrip: 300 * time.Millisecond, Down: 50e6, Up: 10e6}

// Stats is what has crossed a link since it was last reset.
type Stats struct {
	Down, Up    int64 // bytes delivered
	Connections int
	// RoundTrips is the length of the longest chain in which clients sent something after an earlier answer had reached
	// any of them, and were answered in turn. Handshakes count. Waiting for bandwidth or for slow start does not.
	RoundTrips int
}

// Link carries any number of connections. Its methods are safe for concurrent use.
type Link struct {
	config Config

	mu       sync.Mutex
	down, up lane
	cut      bool
	closed   bool
	streams  map[*stream]struct{}
	open     map[io.Closer]struct{}
	count    *tally
}

// lane is the bandwidth of one direction.
type lane struct {
	bitsPerSecond int64
	busyUntil     time.Time
}

// reserve queues n bytes. It returns when the last of them has left, and how long the first had to wait.
func (l *lane) reserve(n int) (sent time.Time, queued time.Duration) {
	now := time.Now()
	queued = max(0, l.busyUntil.Sub(now))
	l.busyUntil = now.Add(queued)
	if l.bitsPerSecond > 0 {
		l.busyUntil = l.busyUntil.Add(time.Duration(int64(n) * 8 * int64(time.Second) / l.bitsPerSecond))
	}
	return l.busyUntil, queued
}

// tally holds the counters of one measurement.
type tally struct {
	Stats
	completed []time.Time         // when each serial round trip ended
	requested map[*connection]int // the round trip that each server is answering
}

// New returns a link without any connections.
func New(config Config) *Link {
	l := &Link{
		config: config, down: lane{bitsPerSecond: config.Down}, up: lane{bitsPerSecond: config.Up},
		streams: map[*stream]struct{}{}, open: map[io.Closer]struct{}{},
	}
	l.Reset()
	return l
}

// Listen returns a new loopback address whose connections reach target, a loopback IP address and port, across the link.
func (l *Link) Listen(target string) (string, error) {
	if addr, err := netip.ParseAddrPort(target); err != nil || !addr.Addr().IsLoopback() {
		return "", fmt.Errorf("the target %q is not a loopback IP address with a port", target)
	}
	return l.ListenFor(func() (net.Conn, error) { return net.Dial("tcp", target) })
}

// ListenFor is Listen for a server that dial connects to.
func (l *Link) ListenFor(dial func() (net.Conn, error)) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		_ = listener.Close()
		return "", net.ErrClosed
	}
	l.open[listener] = struct{}{}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				if server, err := dial(); err != nil {
					_ = client.Close()
				} else {
					l.Join(client, server)
				}
			}()
		}
	}()
	return listener.Addr().String(), nil
}

// Join carries a new connection between a client and a server, and closes both when it ends.
func (l *Link) Join(client, server net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &connection{client: client, server: server}
	if l.closed {
		_ = c.Close()
		return
	}
	l.open[c] = struct{}{}
	l.count.Connections++
	up, down := l.newStream(c, true), l.newStream(c, false)
	if l.config.Lockstep {
		return
	}
	time.AfterFunc(l.config.RoundTrip, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		c.established = true
		up.transmit()
		down.transmit()
	})
}

// Step begins the next round trip of a lockstep link: new connections complete their handshake, and the others send
// what they have held back. If it is called only when both ends are idle, Stats.RoundTrips does not depend on their speed.
func (l *Link) Step() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for s := range l.streams {
		if s.conn.established {
			s.held = 0
		}
	}
	for s := range l.streams {
		s.conn.established = true
		s.transmit()
	}
}

// Cut silences the link without closing any connection, or restores it. Nothing is lost.
func (l *Link) Cut(cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = cut
	for s := range l.streams {
		s.transmit()
	}
}

// Reset starts a new measurement. Bytes that are already on their way do not count towards it.
func (l *Link) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count = &tally{requested: map[*connection]int{}}
}

// Stats returns the counters.
func (l *Link) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count.Stats
}

// RoundTripsAt returns what Stats.RoundTrips was at an earlier moment, so that a slow observer does not inflate it.
func (l *Link) RoundTripsAt(moment time.Time) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n < len(l.count.completed) && !l.count.completed[n].After(moment) {
		n++
	}
	return n
}

// Close closes all listeners and connections.
func (l *Link) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for s := range l.streams {
		s.stop()
	}
	for c := range l.open {
		_ = c.Close()
	}
}
