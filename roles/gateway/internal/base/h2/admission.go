package h2

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/listener"
)

const (
	// maxRunning is how many requests of a connection hold a file and buffers at once. The others
	// wait here, which costs no round trip. Uploads and responses of unknown length don't count.
	maxRunning = 16
	// retryEvery is how often a connection asks again when the listener has no room.
	retryEvery = 100 * time.Millisecond

	// maxUserBytes bounds the memory that one user's open streams can occupy, in headers, goroutines
	// and unread bodies. Everyone who is not signed in shares one such budget. It has room for
	// 75 connections with maxStreams each.
	maxUserBytes = 128 << 20
	// streamBytes is what an open stream is charged, in addition to its headers and body.
	streamBytes = 16 << 10
	// freeBytes of each connection are not charged, so that anyone can always sign in.
	freeBytes = 64 << 10
)

var errOverBudget = errors.New("this user has too many open streams")

// budget counts the bytes charged to each user. The empty name is everyone who is not signed in.
type budget struct {
	mu   sync.Mutex
	used map[cluster.User]int64
}

// add charges n bytes, or refunds them if n is negative, and returns the user's total.
func (b *budget) add(user cluster.User, n int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used == nil {
		b.used = map[cluster.User]int64{}
	}
	b.used[user] += n
	total := b.used[user]
	if total == 0 {
		delete(b.used, user)
	}
	return total
}

// connection is the state that a connection's streams share.
type connection struct {
	net.Conn
	limits *listener.Conn // nil if the listener has none
	budget *budget
	closed chan struct{}

	mu       sync.Mutex
	user     cluster.User // the first to sign in on it
	open     int          // requests, including the waiting ones
	occupied bool         // a request is using the place that the listener gave the connection; others borrow one
	running  int          // requests that count towards maxRunning
	streams  int64        // bytes charged for open streams
	bodies   int64        // bytes that their bodies could buffer without the connection's window
	waiting  []*ticket
	retry    *time.Timer
}

func newConnection(c net.Conn, b *budget) *connection {
	return &connection{Conn: c, limits: listener.Of(c), budget: b, closed: make(chan struct{})}
}

// ticket is one request's share of a connection.
type ticket struct {
	conn         *connection
	stream, body int64 // bytes charged
	start        chan struct{}

	// Guarded by conn.mu.
	started, running bool
	giveBack         func() // to the listener; nil if nothing was borrowed
}

// admit waits until a request may start. bodyLength is -1 if unknown.
func (c *connection) admit(ctx context.Context, headerBytes int, bodyLength int64) (*ticket, error) {
	t := &ticket{conn: c, stream: streamBytes + int64(headerBytes), body: min(bodyLength, streamWindow), start: make(chan struct{})}
	if bodyLength < 0 {
		t.body = streamWindow
	}
	if !c.enqueue(t) {
		return nil, errOverBudget
	}
	select {
	case <-t.start:
		return t, nil
	case <-ctx.Done():
		t.finish()
		return nil, ctx.Err()
	}
}

func (c *connection) enqueue(t *ticket) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A connection's first request may belong to a user, whom anonymous clients must not lock out.
	limit := int64(maxUserBytes)
	if c.user == "" && c.open == 0 {
		limit *= 2
	}
	if total := c.charge(t.stream, t.body); total > limit && c.charged() > 0 {
		c.charge(-t.stream, -t.body)
		return false
	}
	c.open++
	at := len(c.waiting)
	if t.body > 0 { // while it waits, its data fills the window that running uploads need
		at = 0
	}
	c.waiting = slices.Insert(c.waiting, at, t)
	c.dispatch()
	return true
}

func (c *connection) charged() int64 { return max(0, c.streams+min(c.bodies, connWindow)-freeBytes) }

// charge changes what the connection holds and returns its user's total.
func (c *connection) charge(stream, body int64) int64 {
	before := c.charged()
	c.streams += stream
	c.bodies += body
	return c.budget.add(c.user, c.charged()-before)
}

// signedIn moves the connection to the budget of the first user who signs in on it.
func (c *connection) signedIn(user cluster.User) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.user == "" {
		c.budget.add("", -c.charged())
		c.budget.add(user, c.charged())
		c.user = user
	}
}

// dispatch starts the waiting requests for which there is room.
func (c *connection) dispatch() {
	for len(c.waiting) > 0 {
		t := c.waiting[0]
		if t.body == 0 && c.running >= maxRunning {
			return
		}
		if c.limits != nil && c.occupied {
			if t.giveBack = c.limits.Borrow(); t.giveBack == nil {
				c.retryLater()
				return
			}
		} else {
			c.occupied = true
		}
		c.waiting = slices.Delete(c.waiting, 0, 1)
		t.started, t.running = true, t.body == 0
		if t.running {
			c.running++
		}
		close(t.start)
	}
}

func (c *connection) retryLater() {
	if c.retry != nil {
		return
	}
	c.retry = time.AfterFunc(retryEvery, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.retry = nil
		c.dispatch()
	})
}

// yield stops counting a long-lived request towards maxRunning.
func (t *ticket) yield() {
	c := t.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.running {
		t.running = false
		c.running--
		c.dispatch()
	}
}

// finish releases everything that the request holds, whether or not it has started.
func (t *ticket) finish() {
	c := t.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !t.started:
		c.waiting = slices.DeleteFunc(c.waiting, func(other *ticket) bool { return other == t })
	case t.giveBack != nil:
		t.giveBack()
	default:
		c.occupied = false
	}
	if t.running {
		c.running--
	}
	c.charge(-t.stream, -t.body)
	if c.open--; c.open == 0 && c.limits != nil {
		c.limits.Answered()
	}
	c.dispatch()
}
