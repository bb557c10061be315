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
	Workshop string `arg:"" placeholder:"ADDRESS" help:"The workshop's web address, as shown in your browser."`
	Listen   string `default:"127.0.0.1:8188" placeholder:"HOST:PORT" help:"Local address that your apps connect to."`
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
	screen.say("Connected to %s. Your ComfyUI is available at http://%s (press Ctrl-C to disconnect).", to.Host, ln.Addr())
	if to.Scheme == "http" && !loopback(to.Host) {
		screen.say("The connection to %s is not encrypted, so others on the network could read your API token.", to.Host)
	}
	if !loopback(ln.Addr().String()) {
		screen.say("Anyone who can reach the --listen address on this computer can use your workshop account.")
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
		return nil, cluster.Errorf(cluster.Invalid, "%q is not a valid web address: use the workshop's address from your browser, such as https://comfy.example.net", given)
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

func listen(ctx context.Context, at string) (net.Listener, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", at)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w. Close any program that is using the port (such as a local ComfyUI), or add --listen=127.0.0.1:8189 and point your app at that address", at, cause(err))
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
		return fmt.Errorf("could not accept connections on %s: %w", ln.Addr(), err)
	}
	d.screen.say("Disconnected. Your queued jobs will still run.")
	return nil
}
