package gateway

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/h2"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// serve handles every request at the gateway, in this order: is the path sane, is
// it public, who is asking, is it theirs, which route.
func (g *Gateway) serve(ctx *fasthttp.RequestCtx) {
	defer g.problems.Note(ctx)
	defer g.recovered(ctx)
	asked(ctx, "")
	web.SetHeaders(ctx)
	raw := userdata.WithSlashes(web.RawPath(ctx))
	if !web.SanePath(raw) {
		web.Plain(ctx, fasthttp.StatusBadRequest, "400: Bad Request")
		return
	}
	if err := g.cfg.Named(web.Hosts(ctx)...); err != nil {
		web.FailPage(ctx, "misnamed", err) // who came under a name that is not the gateway's
		return
	}
	if len(ctx.Request.Header.Peek("Service-Worker")) > 0 {
		web.Fail(ctx, web.ErrServiceWorker)
		return
	}
	if g.public(ctx, raw) {
		return
	}
	if g.cfg.AwaitStart != nil {
		g.cfg.AwaitStart(ctx)
	}
	if raw == "/admin" || strings.HasPrefix(raw, login.AdminPrefix) {
		g.class.admin.Serve(ctx, raw)
		user, _ := ctx.UserValue(web.UserKey).(cluster.User)
		asked(ctx, user) // before its feed is sent
		return
	}
	if strings.HasPrefix(raw, looks.Prefix) {
		g.class.looks.Serve(ctx, raw, func(c *web.Call) {
			asked(ctx, c.User)
			c.Life = redact.WithViewer(c.Life, g.caps.Info)
			g.route(c)
		})
		return
	}
	id, err := g.class.login.Identify(ctx)
	if err != nil {
		g.class.login.Stranger(ctx, raw, err)
		return
	}
	// Identify may wait for a restarted gateway's accounts, which the prefix is looked up in.
	prefix, rest := g.splitPrefix(raw)
	ctx.SetUserValue(web.UserKey, id.User)
	asked(ctx, id.User)
	if !login.Brought(ctx, id) && !web.SameOrigin(ctx) {
		web.Fail(ctx, web.ErrOtherSite)
		return
	}
	switch pageUser := cluster.User(ctx.Request.Header.Peek("Comfyume-User")); {
	case pageUser != "" && pageUser != id.User: // Someone else has signed in since the page was opened.
		web.Plain(ctx, fasthttp.StatusUnauthorized, "401: Unauthorized")
		return
	case rest == "" && prefix != "":
		web.Redirect(ctx, prefix+"/"+web.Query(ctx), fasthttp.StatusPermanentRedirect)
		return
	case prefix == "" && !id.Staff() && g.isHomeInOtherCase(ctx, raw, id.User):
		web.Redirect(ctx, "/"+string(id.User)+"/"+web.Query(ctx), fasthttp.StatusFound)
		return
	case id.Staff() && raw == "/":
		web.Redirect(ctx, "/admin/", fasthttp.StatusFound)
		return
	case id.Assistant:
		login.NotYours(ctx, raw, cluster.Errorf(cluster.Forbidden, "You're signed in as an assistant, and assistants don't have a workspace. The dashboard is at /admin/."))
		return
	case id.Instructor:
		login.NotYours(ctx, raw, cluster.Errorf(cluster.Forbidden, "You're signed in as the instructor, and this workspace belongs to a participant. To open your own workspace, go to the dashboard at /admin/ and choose My ComfyUI."))
		return
	case prefix != "" && prefix != "/"+string(id.User):
		login.NotYours(ctx, raw, cluster.Errorf(cluster.Forbidden, "This workspace belongs to someone else. Yours is at /%s/.", id.User))
		return
	}
	c := &web.Call{RequestCtx: ctx, Life: g.life, ID: id, User: id.User, Prefix: prefix, Path: rest, Memory: g.memory}
	submit.AttachKey(c)
	g.recordSignIn(c)
	g.route(c)
}

// isHomeInOtherCase reports whether someone typed their own workspace's address with different capitals.
func (g *Gateway) isHomeInOtherCase(ctx *fasthttp.RequestCtx, raw string, u cluster.User) bool {
	typed := strings.TrimSuffix(raw[1:], "/")
	return typed != string(u) && strings.EqualFold(typed, string(u)) && web.Followed(ctx) && !g.routes.reserved(raw)
}

// route finds the handler: first as written, then with ComfyUI's optional /api.
func (g *Gateway) route(c *web.Call) {
	c.TimeZone = g.cfg.TimeZone()
	method := string(c.Method())
	r, params, allowed := g.routes.find(method, c.Path)
	for range 2 { // ComfyUI registers /api/jobs, and so has /api/api/jobs
		rest, ok := strings.CutPrefix(c.Path, "/api")
		if r != nil || allowed || !ok || !strings.HasPrefix(rest, "/") {
			break
		}
		if r, params, allowed = g.routes.find(method, rest); r != nil || strings.HasPrefix(rest, "/api/") {
			c.Path = rest
		}
	}
	if r == nil {
		if allowed {
			g.comfy.refuse(c, fasthttp.StatusMethodNotAllowed)
			return
		}
		g.comfy.static(c)
		return
	}
	c.Params = params
	c.SetUserValue(web.RouteKey, r.pattern)
	if c.ID.LooksAt() != "" && r.effect != reads {
		looks.Refuse(c, r.effect == notes)
		return
	}
	if r.effect == writes {
		g.recordActivity(c)
	}
	if g.refusedAfterCourse(c, r.effect) {
		return
	}
	if r.limit > 0 && int64(c.Request.Header.ContentLength()) > r.limit {
		c.SetConnectionClose() // the rest of the body is not read
		c.Fail(web.TooLarge(r.limit))
		return
	}
	if r.limit > 0 {
		if err := c.SetReadDeadline(time.Now().Add(bodyWithin)); err != nil {
			c.SetConnectionClose()
			return
		}
	}
	if r.limit > 0 && !r.streams() {
		body := c.Hold()
		defer body.Close()
		if err := web.ReadBody(c.RequestCtx, body, r.limit); err != nil {
			if code := cluster.CodeOf(err); code == cluster.Quota || code == cluster.Unavailable {
				_ = body.Close()
				c.PassOver()
			}
			c.SetConnectionClose()
			c.Fail(err)
			return
		}
		c.Body = body.All()
	}
	abreast := g.lately.catchUp(c)
	g.resent.Serve(c, r.handle)
	if !abreast {
		c.Fair()
	}
	g.lately.stamp(c)
}

// recovered turns a panic into an answer: fasthttp would let it end the process,
// and with it everybody's workshop.
func (g *Gateway) recovered(ctx *fasthttp.RequestCtx) {
	p := recover()
	if p == nil {
		return
	}
	ctx.Response.Reset()
	web.SetHeaders(ctx)
	web.Fail(ctx, fmt.Errorf("panic: %v", p))
	g.log.Error("a request panicked", "path", web.ToldPath(ctx), "panic", p, "stack", string(debug.Stack()))
}

// splitPrefix cuts "/user001" off when it names a person; rest is "" for the
// bare prefix without its slash.
func (g *Gateway) splitPrefix(raw string) (prefix, rest string) {
	first, tail, slash := strings.Cut(raw[1:], "/")
	u := cluster.User(first)
	if !u.Valid() || g.routes.reserved(raw) {
		return "", raw
	}
	known := false
	g.cfg.Tables.People(func(t *people.Table) { _, known = t.Person(u) })
	if !known {
		return "", raw
	}
	if !slash {
		return "/" + first, ""
	}
	return "/" + first, "/" + tail
}

// badRequest answers what never became a request.
func (g *Gateway) badRequest(ctx *fasthttp.RequestCtx, err error) {
	web.SetHeaders(ctx)
	var header *fasthttp.ErrSmallBuffer
	var late interface{ Timeout() bool }
	switch {
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		web.Fail(ctx, cluster.Errorf(cluster.TooLarge, "This request is too large."))
	case errors.As(err, &header), errors.Is(err, h2.ErrHeaderTooLarge):
		web.Plain(ctx, fasthttp.StatusRequestHeaderFieldsTooLarge, "431: Request Header Fields Too Large")
	case errors.As(err, &late) && late.Timeout():
		web.Plain(ctx, fasthttp.StatusRequestTimeout, "408: Request Timeout")
	default:
		web.Plain(ctx, fasthttp.StatusBadRequest, "400: Bad Request")
	}
}
