package web

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/valyala/fasthttp"
)

// AfterStream calls f when an HTTP/2 request is cancelled, loses its connection or has been
// answered. For HTTP/1.1 it does nothing and returns false.
func AfterStream(ctx *fasthttp.RequestCtx, f func()) bool {
	stream, ok := ctx.Conn().(interface{ Context() context.Context })
	if ok {
		context.AfterFunc(stream.Context(), f)
	}
	return ok
}

// WhileConnected returns a context that also ends when the client closes its connection, which
// fasthttp does not report while a handler runs. It is for requests without a body. The handler
// must call stop before it returns.
func (c *Call) WhileConnected() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(c.Life)
	if AfterStream(c.RequestCtx, cancel) {
		return ctx, cancel
	}
	conn := c.Conn()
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
