package listener

import (
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"
)

// Patience waits after failures to accept, longer each time, and tells the log now
// and then. Its zero value is ready.
type Patience struct {
	Name   string       // of the part that listens
	Logger *slog.Logger // nil: slog.Default

	pause time.Duration
	last  time.Time // when it last waited
	told  time.Time
}

// How long it waits, and how often the log hears of it.
const (
	firstPause = 5 * time.Millisecond
	lastPause  = time.Second
	tellEvery  = time.Minute
)

// Out waits a failure out, or until done is closed. It returns an error when
// nothing more can be accepted.
func (p *Patience) Out(err error, done <-chan struct{}) error {
	if !Passing(err) {
		return err
	}
	now := time.Now()
	if now.Sub(p.last) > 2*lastPause { // that was another time
		p.pause = firstPause
	}
	if now.Sub(p.told) >= tellEvery {
		p.told = now
		log := p.Logger
		if log == nil {
			log = slog.Default()
		}
		log.Warn("cannot accept connections right now; retrying", "part", p.Name, "err", err)
	}
	select {
	case <-done:
		return net.ErrClosed
	case <-time.After(p.pause):
	}
	p.pause, p.last = min(2*p.pause, lastPause), time.Now()
	return nil
}

// Passing reports whether a failure to accept is one of the moment: the system has
// no descriptor or no memory left, or the other side or the network gave up before
// we came. Everything else says that this listener is no more.
func Passing(err error) bool {
	var no syscall.Errno
	if errors.Is(err, net.ErrClosed) || !errors.As(err, &no) {
		return false
	}
	switch no {
	case syscall.EBADF, syscall.EINVAL, syscall.ENOTSOCK, syscall.EFAULT:
		return false
	}
	return true
}
