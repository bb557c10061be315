package gateway

import (
	"net"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/h2"
)

// asked tells the listener that a request is being answered, and whether somebody
// who has signed in sent it: when there is no room, others go before them.
// user is "" until the sender has been identified.
func asked(ctx *fasthttp.RequestCtx, user cluster.User) {
	known := user != ""
	if c := listener.Of(ctx.Conn()); c != nil {
		c.Asked(known)
		if len(ctx.Request.Header.Peek(fasthttp.HeaderRange)) > 0 { // as from every video player
			c.UseBBR()
		}
	}
	if known {
		h2.SignedIn(ctx, user)
	}
}

// rested tells it that an answer has gone out.
func rested(conn net.Conn, now fasthttp.ConnState) {
	if now != fasthttp.StateIdle {
		return
	}
	if c := listener.Of(conn); c != nil {
		c.Answered()
	}
}
