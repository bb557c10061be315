package client

import (
	"cmp"
	"context"
	"net"
)

// Listening reports whether the server's port accepts a connection. The operating system does that
// for a process that is alive, even if it is too busy to answer.
func (c *Client) Listening(ctx context.Context) bool {
	conn, err := c.dial(ctx, "tcp", net.JoinHostPort(c.base.Hostname(), cmp.Or(c.base.Port(), c.base.Scheme)))
	if err != nil {
		return false
	}
	_ = conn.Close() // Nothing was sent.
	return true
}
