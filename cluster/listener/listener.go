// Package listener accepts connections for a node whoever comes. It promises that
// a bad moment of the system (no descriptor left, a connection that was given up)
// ends no part of the agent, that connections are bounded in total and for each
// address, and that those which ask nothing go first, so that the next one who
// comes is heard. It refuses to know what is spoken on a connection: who serves it
// says when it is at work and when somebody has signed in.
package listener

import (
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Config of a Listener.
type Config struct {
	Name   string       // of the part that listens, for the log
	Logger *slog.Logger // nil: slog.Default
	Limits Limits
	// Within is how long whoever asked may take for each piece of the answer, unless
	// who serves them sets deadlines; 0 = for ever.
	Within time.Duration
	// BBR allows Conn.UseBBR.
	BBR bool
}

// Limits of the connections that are open at once; 0 = there is none.
type Limits struct {
	All        int
	Strangers  int // of them, those on which nobody has signed in
	PerAddress int // of strangers, those of one address. A proxy on this machine speaks for many: it may have more
}

// Listener is a net.Listener whose Accept fails only when it is over.
type Listener struct {
	net.Listener
	cfg   Config
	log   *slog.Logger
	done  chan struct{} // closed by Close
	over  sync.Once
	crowd crowd

	reportedBBR atomic.Bool // the log says that BBR is unavailable

	// Of Accept alone.
	wait Patience
	told time.Time // when the log last heard that there was no room
}

// New wraps a listener.
func New(inner net.Listener, cfg Config) *Listener {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	return &Listener{
		Listener: inner, cfg: cfg, log: cfg.Logger.With("component", "listener", "part", cfg.Name), done: make(chan struct{}),
		crowd: newCrowd(cfg.Limits), wait: Patience{Name: cfg.Name, Logger: cfg.Logger},
	}
}

// Accept returns the next connection. It fails when the listener is closed, or can
// never accept again.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err == nil {
			if k := l.admit(c); k != nil {
				return k, nil
			}
			continue
		}
		for _, old := range l.crowd.thin() { // who asks nothing gives a descriptor back
			old.end()
		}
		if err := l.wait.Out(err, l.done); err != nil {
			return nil, err
		}
	}
}

// unsent is how many bytes may wait in the system for a slow line, beside those
// that are on their way. By itself it takes seconds' worth: live pictures would be old when
// they are sent, since who writes them can leave out only what is not written yet.
const unsent = 64 << 10

// admit lets a connection in, or closes it and returns nil.
func (l *Listener) admit(c net.Conn) *Conn {
	if t, ok := c.(*net.TCPConn); ok {
		if raw, err := t.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent) }) //nolint:gosec // a descriptor; without it more waits
		}
	}
	k := &Conn{Conn: c, crowd: &l.crowd, within: l.cfg.Within, from: addressOf(c.RemoteAddr())}
	if l.cfg.BBR {
		k.enableBBR = l.enableBBR
	}
	out, ok := l.crowd.enter(k)
	if out != nil {
		out.end()
	}
	if now := time.Now(); (out != nil || !ok) && now.Sub(l.told) >= tellEvery {
		l.told = now
		l.log.Warn("connection limit reached; closing idle connections", "open", l.crowd.open(), "limits", l.cfg.Limits)
	}
	if !ok {
		_ = c.Close()
		return nil
	}
	return k
}

// Close ends Accept. Connections go on.
func (l *Listener) Close() error {
	l.over.Do(func() { close(l.done) })
	return l.Listener.Close()
}

// Open counts the connections.
func (l *Listener) Open() int { return l.crowd.open() }
