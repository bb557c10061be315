// Package local is a participant's ComfyUI at an address of their own machine, for programs
// that know only host and port: each request and each socket goes on to the workshop with the
// person's token. It promises that nothing is held in memory but what is on its way, that a
// program keeps its socket while the workshop is away, and that pages of other sites get
// nothing. It refuses to change what passes.
//
//	local.go   the command connect       token.go     where the token comes from
//	door.go    requests                  socket.go    sockets, which outlive the workshop's
//	guard.go   who may ask               progress.go  what the terminal shows meanwhile
package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Terminal is where the command is typed.
type Terminal struct {
	In    io.Reader
	Out   io.Writer
	Token string // of the environment; "" = it is kept, or asked for
}

// Command is connect.
type Command struct {
	Workshop string `arg:"" placeholder:"ADDRESS" help:"The workshop's web address, as you open it in the browser."`
	Listen   string `default:"127.0.0.1:8188" placeholder:"HOST:PORT" help:"Where your programs find ComfyUI."`
}

// Run serves until it is ended.
func (c *Command) Run(ctx context.Context, t Terminal) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	to, err := workshop(c.Workshop)
	if err != nil {
		return err
	}
	ln, err := listen(ctx, c.Listen)
	if err != nil {
		return err
	}
	defer ln.Close()
	screen := newScreen(t.Out)
	d := newDoor(to, ln.Addr(), screen)
	if err := d.signIn(ctx, t); err != nil {
		return err
	}
	screen.say("Your ComfyUI of %s is at http://%s now. Ctrl-C ends it.", to.Host, ln.Addr())
	if to.Scheme == "http" && !loopback(to.Host) {
		screen.say("The way to %s is not encrypted: who listens there can read your token.", to.Host)
	}
	if !loopback(ln.Addr().String()) {
		screen.say("Everybody who reaches this address can work in your name there.")
	}
	return d.serve(ctx, ln)
}

// workshop reads the address that people open; whose ComfyUI it is the token says.
func workshop(given string) (*url.URL, error) {
	if !strings.Contains(given, "://") {
		given = "https://" + given
	}
	u, err := url.Parse(given)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, cluster.Errorf(cluster.Invalid, "%q is no web address: give the workshop's as you open it in the browser, such as https://comfy.example.net", given)
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

func listen(ctx context.Context, at string) (net.Listener, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", at)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w. If another program listens there, perhaps a ComfyUI of your own, end that; or choose another port with --listen=127.0.0.1:8189 and give it to your program", at, cause(err))
	}
	return ln, nil
}

func loopback(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = hostport
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// serve answers programs until ctx ends.
func (d *door) serve(ctx context.Context, ln net.Listener) error {
	s := &http.Server{Handler: d, ReadHeaderTimeout: 30 * time.Second, BaseContext: func(net.Listener) context.Context { return ctx }, ErrorLog: quiet()}
	ended := make(chan struct{})
	go func() { d.watch(ctx); close(ended) }()
	defer func() { <-ended }()
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	if err := s.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("listen on %s: %w", ln.Addr(), err)
	}
	d.screen.say("Ended. What was queued goes on in the workshop.")
	return nil
}
