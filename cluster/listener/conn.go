package listener

import (
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// Conn is a connection that a Listener has let in.
type Conn struct {
	net.Conn
	crowd  *crowd
	from   netip.Addr
	within time.Duration // see Config
	own    atomic.Bool   // whoever serves it sets deadlines

	enableBBR func(net.Conn) // nil if the listener doesn't allow it
	usesBBR   atomic.Bool

	// Under the crowd's lock.
	rank     rank
	at       int // in the list of its rank
	turn     uint64
	counted  bool // among the strangers of its address
	gone     bool
	borrowed int // see Borrow
}

// pieceSize is how much a line must take within the time that it has, in bytes.
const pieceSize = 64 << 10

// Asked says that a whole request has come and is being answered; known, that
// somebody who has signed in has sent it.
func (k *Conn) Asked(known bool) {
	k.crowd.move(k, func(r rank) rank {
		if known || !r.stranger() {
			return staying
		}
		return asking
	})
}

// Answered says that nothing is asked now.
func (k *Conn) Answered() {
	k.crowd.move(k, func(r rank) rank {
		if r.stranger() {
			return silent
		}
		return resting
	})
}

// hurried reports whether each piece that is written has a time of its own.
func (k *Conn) hurried() bool { return k.within > 0 && !k.own.Load() }

// Write writes piece by piece if it has to be quick.
func (k *Conn) Write(p []byte) (n int, err error) {
	for len(p) > 0 && err == nil && k.hurried() {
		if err = k.Conn.SetWriteDeadline(time.Now().Add(k.within)); err != nil {
			break
		}
		var m int
		m, err = k.Conn.Write(p[:min(len(p), pieceSize)])
		n, p = n+m, p[m:]
	}
	if len(p) > 0 && err == nil {
		var m int
		m, err = k.Conn.Write(p)
		n += m
	}
	return n, err
}

// ReadFrom lets the system send a file if nobody has to be quick.
func (k *Conn) ReadFrom(r io.Reader) (int64, error) {
	if k.hurried() {
		return io.Copy(struct{ io.Writer }{k}, r)
	}
	return io.Copy(k.Conn, r)
}

// SetDeadline is net.Conn's.
func (k *Conn) SetDeadline(t time.Time) error {
	k.own.Store(true)
	return k.Conn.SetDeadline(t)
}

// SetWriteDeadline is net.Conn's.
func (k *Conn) SetWriteDeadline(t time.Time) error {
	k.own.Store(true)
	return k.Conn.SetWriteDeadline(t)
}

// Close ends the connection.
func (k *Conn) Close() error {
	k.crowd.mu.Lock()
	k.crowd.remove(k)
	k.crowd.mu.Unlock()
	return k.Conn.Close()
}

// end closes a connection that has been taken out of the crowd. Whoever reads it
// learns of it.
func (k *Conn) end() { _ = k.Conn.Close() }

// NetConn is the connection beneath.
func (k *Conn) NetConn() net.Conn { return k.Conn }

// Of is the Conn beneath a connection, as below TLS, or nil.
func Of(c net.Conn) *Conn {
	for {
		switch t := c.(type) {
		case *Conn:
			return t
		case interface{ NetConn() net.Conn }:
			c = t.NetConn()
		default:
			return nil
		}
	}
}
