package gateway

import (
	"net/url"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/assets"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// static serves the frontend's own files below a prefix or the root; what it
// does not have is ComfyUI's 404.
func (g *comfyAPI) static(c *web.Call) {
	if !c.IsGet() && !c.IsHead() {
		g.refuse(c, fasthttp.StatusNotFound)
		return
	}
	path, err := url.PathUnescape(strings.TrimPrefix(c.Path, "/"))
	if err == nil && (seat.File(c, "/"+path) || g.caps.NodeWeb(c, "/"+path)) {
		return
	}
	// A pack's files outside /extensions/ come last, so that they can shadow nothing.
	if err != nil || !g.assets.Serve(c.RequestCtx, path) && !g.caps.ServeStatic(c, "/"+path) {
		g.refuse(c, fasthttp.StatusNotFound)
	}
}

// home is the page itself. Somebody who was never here, or not in this browser, is sent
// to the same page with the address by which the stock frontend opens a template: no
// script of ours is needed, and it works over whatever another user of the same browser
// left behind.
func (g *comfyAPI) home(c *web.Call) {
	if c.ID.LooksAt() != "" && c.QueryArgs().Has("resume") && !g.worksInComfyUI(c.User) {
		web.Redirect(c.RequestCtx, c.Prefix+"/workshop/film", fasthttp.StatusFound)
		return
	}
	if c.ID.LooksAt() != "" {
		g.looks.Page(c)
		return
	}
	if g.opensFilm(c) {
		web.Redirect(c.RequestCtx, c.Prefix+"/workshop/film", fasthttp.StatusFound)
		return
	}
	c.AccountSuffix = g.accountSuffix(c.User)
	if name := g.opensWith(c); name != "" {
		web.Redirect(c.RequestCtx, c.Prefix+"/?template="+name+"&source="+templates.Pack, fasthttp.StatusFound)
		return
	}
	if c.IsGet() && g.namesWorkflow(c) {
		g.recordVisit(c) // Otherwise a reload would open the first template in front of it.
	}
	login.Meet(c)
	scripts, version := g.caps.PackScripts()
	g.assets.Page(c, assets.Extensions{Version: version, Scripts: append([]string{seat.VersionedScript}, scripts...), Read: g.extensionFile})
	// The response can set a cookie that names the user.
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "private, no-cache")
}

// extensionFile returns a file of the workshop's panel or of an allowed pack.
func (g *comfyAPI) extensionFile(at string) ([]byte, bool) {
	if body, ok := seat.Source(at); ok {
		return body, true
	}
	if body, ok := g.caps.PackFile(at); ok {
		return body, true
	}
	return g.caps.StaticFile(at)
}

func (g *comfyAPI) neverVisited(c *web.Call) (never bool) {
	g.cfg.Tables.People(func(t *people.Table) {
		p, ok := t.Person(c.User)
		never = ok && p.Visited == 0
	})
	return never
}

// namesWorkflow reports whether the address opens a workflow other than the first template.
func (g *comfyAPI) namesWorkflow(c *web.Call) bool {
	query := c.QueryArgs()
	return query.Has("take") || query.Has("shot") || query.Has("template") && string(query.Peek("template")) != g.templates.Current().First
}

func (g *comfyAPI) recordVisit(c *web.Call) {
	if !g.neverVisited(c) || c.ID.LooksAt() != "" {
		return
	}
	if _, err := web.Commit(c, g.cfg.Propose, &people.Visit{Name: c.User}); err != nil {
		g.log.Warn("could not record a user's first visit; the default template will open again next time", "user", c.User, "err", err)
	}
}

// lastWork is the name under which a page fetches what its user worked on last.
const lastWork = "where_you_were"

// opensWith is the template that the page shall begin with, "" for what the browser kept.
// A browser where this user was not before keeps nothing, and the frontend's own first
// workflow is red here: it names a model that no workshop needs.
func (g *comfyAPI) opensWith(c *web.Call) string {
	switch {
	case !c.IsGet() || len(c.URI().QueryString()) > 0:
		return ""
	case g.neverVisited(c):
		return g.templates.Current().First
	case !web.Followed(c.RequestCtx) || login.MetBefore(c):
		return ""
	case g.last.Workflow(c) != nil:
		return lastWork
	}
	return g.templates.Current().First
}

// lastTemplate answers with what the user worked on last, or may begin with.
func (g *comfyAPI) lastTemplate(c *web.Call) {
	if raw := g.last.Workflow(c); raw != nil {
		c.JSON(raw)
		return
	}
	g.defaultWorkflow(c)
}

// defaultWorkflow is GET /default_workflow, which frontends ask since 1.62: what a new workflow begins with.
// Their own names a model that no workshop needs.
func (g *comfyAPI) defaultWorkflow(c *web.Call) {
	all := g.templates.Current()
	if all.ByName[all.First+".json"] != nil {
		c.JSON(all.Served(all.First+".json", g.caps.Info()))
		return
	}
	c.Plain(fasthttp.StatusNotFound, "404: Not Found")
}

// workflowTemplates is GET /workflow_templates: packs and their workflows.
func (g *comfyAPI) workflowTemplates(c *web.Call) {
	c.Answer(map[string][]string{templates.Pack: g.templates.Current().Shown()})
}

// workflowTemplate is one workflow of a pack. That the first one was fetched is
// the proof that the first visit happened; a load that broke off gets it again.
func (g *comfyAPI) workflowTemplate(c *web.Call) {
	if c.Params["pack"] == templates.Pack && c.Params["file"] == lastWork+".json" {
		g.lastTemplate(c)
		return
	}
	all := g.templates.Current()
	if stem, ok := strings.CutSuffix(c.Params["file"], ".jpg"); ok && c.Params["pack"] == templates.Pack {
		if shown := g.templates.Current().ByName[stem+".json"]; shown != nil {
			g.thumbnail(c, stem, shown)
			return
		}
	}
	if c.Params["pack"] != templates.Pack || all.ByName[c.Params["file"]] == nil || all.Hidden[c.Params["file"]] {
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
		return
	}
	if c.Params["file"] == g.templates.Current().First+".json" {
		g.recordVisit(c)
	}
	c.JSON(all.Served(c.Params["file"], g.caps.Info()))
}

// officialTemplate serves a file of ComfyUI's template catalogue, and notes a workflow so that its jobs get its name.
func (g *comfyAPI) officialTemplate(c *web.Call) {
	g.assets.OfficialTemplates(c)
	name, isJSON := strings.CutSuffix(c.Params["file"], ".json")
	if !isJSON || strings.HasPrefix(name, "index") || c.ID.LooksAt() != "" {
		return
	}
	if content, ok, err := g.cfg.OfficialTemplates.Read(c.Params["file"]); ok && err == nil {
		g.shots.Opened(c.User, name, content, g.cfg.Now().UnixMilli())
	}
}

// templateNeeds tells a participant what the workshop's templates lack.
func (g *comfyAPI) templateNeeds(c *web.Call) {
	c.Answer(slices.DeleteFunc(g.catalog.Statuses(), func(s templates.Status) bool { return s.Hidden }))
}
