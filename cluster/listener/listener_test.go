package listener_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/listener"
)

// system is a listener as the system's: what it gives comes from the test.
type system struct {
	give chan any // net.Conn or error
	done chan struct{}
	once sync.Once
}

func newSystem() *system { return &system{give: make(chan any), done: make(chan struct{})} }

func (s *system) Accept() (net.Conn, error) {
	select {
	case v := <-s.give:
		if err, ok := v.(error); ok {
			return nil, &net.OpError{Op: "accept", Net: "tcp", Err: os.NewSyscallError("accept4", err)}
		}
		return v.(net.Conn), nil
	case <-s.done:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: net.ErrClosed}
	}
}

func (s *system) Close() error   { s.once.Do(func() { close(s.done) }); return nil }
func (s *system) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// from is one end of a connection that comes from an address.
type from struct {
	net.Conn
	addr string
}

func (f from) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(f.addr)) }

// TestPassingFailuresEndNothing gives each failure that a system knows for accept
// many times, and then a connection.
func TestPassingFailuresEndNothing(t *testing.T) {
	for _, no := range []syscall.Errno{
		syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED, syscall.ECONNRESET, syscall.EPROTO,
		syscall.EPERM, syscall.ENETDOWN, syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.ETIMEDOUT, syscall.EINTR, syscall.EAGAIN,
	} {
		t.Run(no.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				sys := newSystem()
				l := listener.New(sys, listener.Config{Name: "door", Logger: slog.New(slog.NewTextHandler(&log, nil))})
				near, far := net.Pipe()
				defer far.Close()
				go func() {
					for range 100 {
						sys.give <- no
					}
					sys.give <- from{near, "192.0.2.1:5"}
				}()
				begin := time.Now()
				c, err := l.Accept()
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				if took := time.Since(begin); took < 90*time.Second || took > 100*time.Second {
					t.Errorf("100 failures took %s: that is no pause of at most a second", took)
				}
				if lines := strings.Count(log.String(), "\n"); lines < 1 || lines > 2 {
					t.Errorf("%d lines in 100 s:\n%s", lines, log.String())
				}
				_ = l.Close()
				if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
					t.Errorf("after Close: %v", err)
				}
			})
		})
	}
}

// TestCloseEndsAPause closes a listener that waits out a failure.
func TestCloseEndsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := newSystem()
		l := listener.New(sys, listener.Config{Logger: slog.New(slog.DiscardHandler)})
		done := make(chan error, 1)
		go func() { _, err := l.Accept(); done <- err }()
		for range 20 {
			sys.give <- syscall.EMFILE
		}
		synctest.Wait()
		_ = l.Close()
		synctest.Wait()
		select {
		case err := <-done:
			if !errors.Is(err, net.ErrClosed) {
				t.Error(err)
			}
		default:
			t.Error("Accept goes on")
		}
	})
}

func TestALostListenerIsAnError(t *testing.T) {
	for _, no := range []syscall.Errno{syscall.EBADF, syscall.EINVAL, syscall.ENOTSOCK} {
		if listener.Passing(os.NewSyscallError("accept4", no)) {
			t.Errorf("%v is waited out", no)
		}
	}
}

// room is a listener under test, with what has become of each connection.
type room struct {
	t   *testing.T
	sys *system
	l   *listener.Listener
	far map[string]net.Conn
}

func newRoom(t *testing.T, limits listener.Limits) *room {
	sys := newSystem()
	t.Cleanup(func() { _ = sys.Close() })
	return &room{t: t, sys: sys, l: listener.New(sys, listener.Config{Limits: limits, Within: time.Minute, Logger: slog.New(slog.DiscardHandler)}), far: map[string]net.Conn{}}
}

// come lets somebody connect; nil means that they were turned away.
func (r *room) come(name, addr string) *listener.Conn {
	near, far := net.Pipe()
	r.far[name] = far
	got := make(chan net.Conn, 1)
	go func() {
		c, err := r.l.Accept()
		if err != nil {
			c = nil
		}
		got <- c
	}()
	r.sys.give <- from{near, addr + ":1000"}
	synctest.Wait()
	select {
	case c := <-got:
		return c.(*listener.Conn)
	default:
		_ = r.sys.Close() // Accept waits for the next, who does not come
		<-got
		return nil
	}
}

// here reports whether a connection is open still.
func (r *room) here(name string) bool {
	_ = r.far[name].SetReadDeadline(time.Now())
	_, err := r.far[name].Read(make([]byte, 1))
	return !errors.Is(err, io.EOF)
}

func (r *room) want(names string, open bool) {
	r.t.Helper()
	for name := range strings.FieldsSeq(names) {
		if r.here(name) != open {
			r.t.Errorf("%s: open %v, want %v", name, !open, open)
		}
	}
}

// TestWhoGoesFirst fills a gateway and lets more come.
func TestWhoGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, listener.Limits{All: 8})
		r.come("socket", "192.0.2.1").Asked(true)
		reader := r.come("reader", "192.0.2.2")
		reader.Asked(true)
		reader.Answered()
		r.come("signing-in", "192.0.2.3").Asked(false)
		r.come("neighbour", "192.0.2.4")
		for i := range 4 {
			r.come(fmt.Sprint("flood", i), "198.51.100.1")
		}
		r.come("newcomer", "192.0.2.5")
		r.want("flood0", false)
		r.want("flood1 flood2 flood3 newcomer neighbour socket reader signing-in", true)
		for i := range 6 {
			r.come(fmt.Sprint("next", i), fmt.Sprint("203.0.113.", i)).Asked(true)
		}
		// Those who ask nothing, then who rests, then a stranger who asks; a socket stays.
		r.want("socket next0 next1 next2 next3 next4 next5 signing-in", true)
		r.want("flood1 flood2 flood3 neighbour newcomer reader", false)
		r.come("last", "203.0.113.9").Asked(true)
		r.want("signing-in", false)
		r.want("socket last", true)
		if r.come("late", "203.0.113.10") != nil {
			t.Error("somebody who is signed in was closed for a stranger")
		}
		r.want("late", false)
		r.want("socket last next0 next5", true)
	})
}

// TestOneAddressHasItsShare lets one address take more than it may: its own idle
// connections go, and a proxy on this machine is free of it.
func TestOneAddressHasItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, listener.Limits{All: 100, PerAddress: 3})
		r.come("class0", "192.0.2.1").Asked(true) // somebody of a class who is signed in does not count
		r.come("class1", "192.0.2.1").Asked(false)
		for i := 2; i < 6; i++ {
			r.come(fmt.Sprint("class", i), "192.0.2.1")
		}
		r.want("class0 class1 class4 class5", true)
		r.want("class2 class3", false)
		for i := range 10 {
			r.come(fmt.Sprint("proxied", i), "127.0.0.1")
			r.come(fmt.Sprint("six", i), fmt.Sprintf("[2001:db8::%x]", i+1)) // one customer's
		}
		r.want("proxied0 proxied9 six7 six9", true)
		r.want("six0 six6", false)
		if open := r.l.Open(); open != 4+10+3 {
			t.Errorf("%d are open", open)
		}
	})
}

// TestStrangersHaveTheirShare keeps most of the places for those who sign in.
func TestStrangersHaveTheirShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, listener.Limits{All: 100, Strangers: 5})
		for i := range 20 {
			r.come(fmt.Sprint("signed", i), "192.0.2.1").Asked(true)
			r.come(fmt.Sprint("flood", i), fmt.Sprint("198.51.100.", i))
		}
		if open := r.l.Open(); open != 25 {
			t.Errorf("%d are open", open)
		}
		r.want("signed0 signed19 flood19", true)
	})
}

// TestADescriptorIsGivenBack: when the system has none left, those who ask nothing
// are closed, a few at a time.
func TestADescriptorIsGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, listener.Limits{})
		r.come("socket", "192.0.2.1").Asked(true)
		for i := range 16 {
			r.come(fmt.Sprint("idle", i), fmt.Sprint("198.51.100.", i))
		}
		go func() { _, _ = r.l.Accept() }()
		r.sys.give <- syscall.EMFILE
		synctest.Wait()
		if open := r.l.Open(); open != 15 {
			t.Errorf("%d are open, want 15", open)
		}
		r.want("socket", true)
		time.Sleep(time.Second)
		_ = r.sys.Close()
	})
}

// TestWhoDoesNotReadIsCutOff: a slow line is served, one that takes nothing is not.
func TestWhoDoesNotReadIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, listener.Limits{})
		slow, stuck := r.come("slow", "192.0.2.1"), r.come("stuck", "192.0.2.2")
		go func() {
			buf := make([]byte, 4<<10)
			for {
				if _, err := r.far["slow"].Read(buf); err != nil {
					return
				}
				time.Sleep(2 * time.Second)
			}
		}()
		if n, err := slow.Write(make([]byte, 1<<20)); n != 1<<20 || err != nil {
			t.Errorf("a slow line got %d bytes: %v", n, err)
		}
		begin := time.Now()
		if n, err := stuck.Write(make([]byte, 1<<20)); !errors.Is(err, os.ErrDeadlineExceeded) || n != 0 || time.Since(begin) > time.Minute {
			t.Errorf("one that reads nothing: %d bytes, %v after %s", n, err, time.Since(begin))
		}
		_ = stuck.SetWriteDeadline(time.Now().Add(time.Hour)) // whoever serves it knows better
		begin = time.Now()
		if _, err := stuck.Write([]byte("x")); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(begin) != time.Hour {
			t.Errorf("%v after %s", err, time.Since(begin))
		}
		_, _ = slow.Close(), stuck.Close()
	})
}

// TestHTTPServer has a real server answer on few places while others hold them.
func TestHTTPServer(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := listener.New(inner, listener.Config{Limits: listener.Limits{All: 4}, Logger: slog.New(slog.DiscardHandler)})
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "here") })}
	served := make(chan error, 1)
	go func() { served <- l.Serve(srv) }()
	for range 20 {
		c, err := net.Dial("tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: half")
	}
	for range 10 {
		resp, err := (&http.Client{Transport: &http.Transport{}}).Get("http://" + inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		raw, err := io.ReadAll(resp.Body)
		if err != nil || string(raw) != "here" {
			t.Errorf("%q, %v", raw, err)
		}
		_ = resp.Body.Close()
	}
	if open := l.Open(); open > 4 {
		t.Errorf("%d are open", open)
	}
	if err := srv.Close(); err != nil {
		t.Error(err)
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		t.Error(err)
	}
}

// TestLittleWaitsForASlowLine: what a reader does not take is with whoever writes it, who
// can leave out what has become old, and not in the system.
func TestLittleWaitsForASlowLine(t *testing.T) {
	l, err := listener.Open(slog.New(slog.DiscardHandler), "test", "127.0.0.1:0", listener.Usual())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	reader, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := reader.(*net.TCPConn).SetReadBuffer(16 << 10); err != nil {
		t.Fatal(err)
	}
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	n, err := c.Write(make([]byte, 64<<20))
	if !errors.Is(err, os.ErrDeadlineExceeded) || n > 1<<20 {
		t.Errorf("nobody reads, and %d bytes are taken, %v", n, err)
	}
}
