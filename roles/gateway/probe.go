package gateway

import (
	"bufio"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/fasthttp/websocket"
	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const (
	probePrefix    = "/workshop/probe/"
	probeHeader    = "Comfyume-Probe"
	maxProbeUpload = 16 << 20
	probeTimeout   = 10 * time.Second
)

// ServeProbe tells a server of this workshop how its request arrived through the public address. The
// client is agent/internal/publicaddress. Nothing is stored, and a stranger's body is not read.
func ServeProbe(ctx *fasthttp.RequestCtx, sign *signin.SignIn) {
	reply := &ctx.Response.Header
	if !sign.IsProbeToken(string(ctx.Request.Header.Peek(probeHeader))) {
		ctx.SetConnectionClose()
		reply.Set(probeHeader, "refused")
		web.Plain(ctx, fasthttp.StatusNotFound, "404: Not Found")
		return
	}
	path := strings.TrimPrefix(web.RawPath(ctx), probePrefix)
	reply.Set(probeHeader, "accepted")
	if path == "ws" {
		upgrader := websocket.FastHTTPUpgrader{CheckOrigin: web.SameOrigin}
		_ = upgrader.Upgrade(ctx, func(conn *websocket.Conn) { // The client reports every failure.
			_ = conn.WriteMessage(websocket.TextMessage, []byte("hello"))
			_ = conn.Close()
		})
		return
	}
	ctx.SetConnectionClose()
	switch path {
	case "upload":
		var size int64
		if body := ctx.RequestBodyStream(); body != nil && ctx.Conn().SetReadDeadline(time.Now().Add(probeTimeout)) == nil {
			size, _ = io.CopyN(io.Discard, body, maxProbeUpload) // The client compares the size.
		}
		reply.Set(probeHeader+"-Size", strconv.FormatInt(size, 10))
	case "events":
		ctx.SetContentType("text/event-stream")
		reply.Set("X-Accel-Buffering", "no")
		ctx.SetBodyStreamWriter(streamProbeEvents)
	default:
		reply.Set(probeHeader+"-Path", path)
		reply.Set(probeHeader+"-Client", web.Address(ctx))
		reply.Set(probeHeader+"-Secure", strconv.FormatBool(web.Secure(ctx)))
	}
}

// streamProbeEvents outlasts the client's patience, and sends too little to fill a proxy's buffer.
func streamProbeEvents(w *bufio.Writer) {
	for end := time.Now().Add(probeTimeout); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if _, err := w.WriteString(":\n\n"); err != nil || w.Flush() != nil {
			return
		}
	}
}
