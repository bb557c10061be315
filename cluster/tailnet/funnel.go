package tailnet

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"tailscale.com/ipn"
)

// Funneler is a Network that can accept connections from the internet, through Tailscale Funnel.
type Funneler interface {
	// ListenFunnel opens port 443, and returns once there is a certificate for it.
	ListenFunnel(ctx context.Context) (*Funnel, error)
}

var _ Funneler = (*node)(nil)

// Funnel is a public port. Its connections are still encrypted, and their RemoteAddr is the
// visitor's. Tailnet devices reach it directly, because MagicDNS gives them the private address.
type Funnel struct {
	net.Listener
	Host string
	TLS  *tls.Config
}

func (n *node) ListenFunnel(ctx context.Context) (*Funnel, error) {
	if !n.enter() {
		return nil, net.ErrClosed
	}
	defer n.leave()
	ctx, cancel := n.until(ctx)
	defer cancel()
	status, err := n.server.Up(ctx) // ListenFunnel would wait for this without a deadline.
	if err != nil {
		return nil, fmt.Errorf("connect to the tailnet: %w", err)
	}
	if err := ipn.CheckFunnelAccess(443, status.Self); err != nil {
		return nil, err
	}
	ln, err := n.server.ListenFunnel("tcp", ":443")
	if err != nil {
		return nil, err
	}
	host := peer(status.Self).Host
	if _, _, err := n.client.CertPair(ctx, host); err != nil {
		_ = ln.Close() // The first error explains more.
		return nil, fmt.Errorf("get a certificate for %s: %w", host, err)
	}
	config := &tls.Config{GetCertificate: n.client.GetCertificate, NextProtos: []string{"h2", "http/1.1"}, MinVersion: tls.VersionTLS12}
	return &Funnel{Listener: visitorListener{ln}, Host: host, TLS: config}, nil
}

type visitorListener struct{ net.Listener }

func (l visitorListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if wrapped, ok := c.(*tls.Conn); ok { // Its handshake hasn't begun.
		c = wrapped.NetConn()
	}
	if relayed, ok := c.(*ipn.FunnelConn); ok {
		c = visitorConn{relayed}
	}
	return c, err
}

// visitorConn hides the relay's address, which has a tailnet identity.
type visitorConn struct{ *ipn.FunnelConn }

func (c visitorConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.Src) }
