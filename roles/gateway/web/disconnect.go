package web

import (
	"context"
	"errors"
	"os"
	"time"
)

// WhileConnected returns a context that also ends when the client closes its connection, which
// fasthttp does not report while a handler runs. It is for requests without a body. The handler
// must call stop before it returns.
func (c *Call) WhileConnected() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(c.Life)
	conn := c.Conn()
	if stream, ok := conn.(interface{ Context() context.Context }); ok { // HTTP/2 reports it for each request
		unregister := context.AfterFunc(stream.Context(), cancel)
		return ctx, func() { unregister(); cancel() }
	}
	if c.Request.Header.ContentLength() > 0 || c.Request.Header.ContentLength() == -1 || conn.SetReadDeadline(time.Time{}) != nil {
		return ctx, cancel
	}
	reusable := make(chan bool, 1)
	go func() {
		n, err := conn.Read(make([]byte, 1))
		if n == 0 {
			cancel()
		}
		reusable <- n == 0 && errors.Is(err, os.ErrDeadlineExceeded)
	}()
	return ctx, func() {
		defer cancel()
		// A byte of a pipelined request has been lost, so that connection must be closed too.
		if conn.SetReadDeadline(time.Unix(1, 0)) != nil || !<-reusable || conn.SetReadDeadline(time.Time{}) != nil {
			c.SetConnectionClose()
		}
	}
}
