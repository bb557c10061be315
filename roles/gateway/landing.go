package gateway

import (
	"encoding/json"
	"path"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// openRoute is a path that needs no sign-in.
type openRoute struct {
	path   string // with a slash at its end all that is below it
	writes bool   // it is also for POST; else for GET and HEAD only
	handle func(*fasthttp.RequestCtx)
}

// openTable is every path that nobody has to sign in for, beside a few files of the page.
// A test tries each: none may name anybody or their work.
func (g *Gateway) openTable() []openRoute {
	return []openRoute{
		{"/healthz", false, func(ctx *fasthttp.RequestCtx) {
			status, body := g.cfg.Health(g.watches(ctx))
			web.JSON(ctx, status, body)
		}},
		{"/health", false, g.healthPage},
		{"/api/queue/status", false, g.queueStatus},
		{"/login", true, g.class.login.Login},
		{"/logout", true, g.class.login.Logout},
		{web.CardPrefix, false, g.class.login.Card},
		{"/workshop/help", false, func(ctx *fasthttp.RequestCtx) { web.Page(ctx, "help", "/workshop/help"+web.Query(ctx)) }}, // only how to sign in
		{looks.ProjectorPrefix, false, g.class.projector},
		{"/workshop/agent/", false, g.binary},
		{probePrefix, true, func(ctx *fasthttp.RequestCtx) { ServeProbe(ctx, g.cfg.SignIn) }},
		{"/robots.txt", false, func(ctx *fasthttp.RequestCtx) {
			web.Plain(ctx, fasthttp.StatusOK, "User-agent: *\nDisallow: /\n")
		}},
	}
}

// binary is the agent itself, for who knows its digest: the script of an invitation.
func (g *Gateway) binary(ctx *fasthttp.RequestCtx) {
	if sum := cluster.Ref(path.Base(web.RawPath(ctx))); g.cfg.Binary != nil && sum.Valid() {
		if f, err := g.cfg.Binary(string(sum)); err == nil {
			ctx.SetContentType("application/octet-stream")
			ctx.SetBodyStream(f, -1)
			return
		}
	}
	web.Plain(ctx, fasthttp.StatusNotFound, "404: Not Found")
}

// public answers the few paths that need no sign-in, and says whether it did.
func (g *Gateway) public(ctx *fasthttp.RequestCtx, raw string) bool {
	if raw == "/workshop/help" && g.class.login.SignedIn(ctx) {
		return false // participants get Help with their navigation and inbox
	}
	read := ctx.IsGet() || ctx.IsHead()
	for _, r := range g.routes.open {
		if (r.path == raw || strings.HasSuffix(r.path, "/") && strings.HasPrefix(raw, r.path)) && (read || r.writes) {
			r.handle(ctx)
			return true
		}
	}
	return read && g.bare(ctx, raw)
}

// bare answers with the files that browsers fetch without the sign-in: the page's manifest,
// and the icons that it asks for at the root, also where it is set apart from this address.
// A 401 would stand as an error in every console.
func (g *Gateway) bare(ctx *fasthttp.RequestCtx, raw string) bool {
	file := raw[strings.LastIndex(raw, "/assets/")+1:]
	manifest := strings.HasPrefix(file, "assets/manifest") && strings.HasSuffix(file, ".json")
	icon := strings.HasPrefix(raw, "/assets/") && strings.Contains(file, "favicon")
	if !manifest && !icon || !g.assets.Serve(ctx, file) {
		return false
	}
	ctx.Response.Header.Set("Cross-Origin-Resource-Policy", "cross-origin")
	return true
}

// queueStatus is counts only: nobody's name or work.
func (g *Gateway) queueStatus(ctx *fasthttp.RequestCtx) {
	var n jobs.Counts
	g.cfg.Tables.Jobs(func(t *jobs.Table) { n = t.Count() })
	raw, err := json.Marshal(map[string]int{"waiting": n.Waiting, "running": n.Running, "done": n.Done, "failed": n.Failed})
	if err != nil {
		web.Fail(ctx, err)
		return
	}
	web.JSON(ctx, fasthttp.StatusOK, raw)
}

// healthPage shows /healthz to people.
func (g *Gateway) healthPage(ctx *fasthttp.RequestCtx) {
	status, raw := g.cfg.Health(false)
	var said struct {
		Ready bool
		Since time.Time
	}
	if err := json.Unmarshal(raw, &said); err != nil {
		web.Fail(ctx, err)
		return
	}
	view := struct {
		Ready            bool
		Since            string
		Waiting, Running int
	}{Ready: said.Ready}
	if !said.Since.IsZero() {
		view.Since = g.cfg.TimeZone().Or(time.UTC).Stamp(said.Since, "2 January, 15:04")
	}
	g.cfg.Tables.Jobs(func(t *jobs.Table) { n := t.Count(); view.Waiting, view.Running = n.Waiting, n.Running })
	web.Page(ctx, "health", view)
	ctx.SetStatusCode(status)
}

// watches reports whether a request may look into this node: a program with its
// token, or the instructor.
func (g *Gateway) watches(ctx *fasthttp.RequestCtx) bool {
	said := string(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization))
	if text, ok := strings.CutPrefix(said, "Bearer "); ok && g.cfg.IsToken != nil && g.cfg.IsToken(text) {
		return true
	}
	if said == "" {
		return false
	}
	id, err := g.class.login.Identify(ctx)
	return err == nil && id.Instructor && login.Steers(ctx, id)
}
