package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// lastPageSetting is the user setting that holds course.PageFilm or course.PageComfyUI.
const lastPageSetting = "Workshop.LastPage"

// lastPage returns the page that a user last opened or queued from, or "".
func (g *core) lastPage(u cluster.User) (page string) {
	g.cfg.Tables.Files(func(t *files.Table) {
		for _, s := range t.Settings(u) {
			if s.Key == lastPageSetting {
				_ = json.Unmarshal(s.Value, &page) // any page can write it
			}
		}
	})
	return page
}

// worksInComfyUI reports whether signing in should open ComfyUI instead of Film.
func (g *core) worksInComfyUI(u cluster.User) bool {
	unrecorded := g.cfg.Course().Defaults.FirstPage
	g.cfg.Tables.People(func(t *people.Table) {
		if p, _ := t.Person(u); p.Visited != 0 { // They used ComfyUI under an earlier release.
			unrecorded = course.PageComfyUI
		}
	})
	return cmp.Or(g.lastPage(u), unrecorded) == course.PageComfyUI
}

// resumesFilm wraps ComfyUI's page, so that the address on a sign-in card takes a participant who is
// still signed in back to Film. Reloads and the workshop's own links still open ComfyUI.
func (g *core) resumesFilm(comfyUI func(*web.Call)) func(*web.Call) {
	return func(c *web.Call) {
		site := string(c.Request.Header.Peek("Sec-Fetch-Site"))
		reload := len(c.Request.Header.Peek(fasthttp.HeaderCacheControl)) > 0
		arriving := web.Followed(c.RequestCtx) && string(c.RequestURI()) == "/" && site != "" && site != "same-origin" && !reload
		if arriving && (login.IsPhone(c.RequestCtx) || g.lastPage(c.User) == course.PageFilm) {
			web.Redirect(c.RequestCtx, "/"+string(c.User)+"/workshop/film", fasthttp.StatusFound)
			return
		}
		comfyUI(c)
	}
}

// usesPage wraps a handler whose requests show that a participant is working on a page. Phones don't count,
// because they always open Film.
func (g *core) usesPage(page string, handle func(*web.Call)) func(*web.Call) {
	return func(c *web.Call) {
		// Film's Undo also posts a prompt, but only ComfyUI's page puts /api in front of its routes.
		ownRequest := strings.Contains(web.RawPath(c.RequestCtx), "/api/") == (page == course.PageComfyUI)
		fromPage := web.Followed(c.RequestCtx) || c.IsPost() && ownRequest && string(c.Request.Header.Peek("Sec-Fetch-Site")) == "same-origin"
		if fromPage && c.ID.LooksAt() == "" && !login.IsPhone(c.RequestCtx) && !g.cfg.Course().ReadOnly(c.User) && g.lastPage(c.User) != page {
			g.recordPage(c.User, page)
		}
		handle(c)
	}
}

func (g *core) recordPage(u cluster.User, page string) {
	value := rawjson.Encode(page)
	if !g.sys.Quotas.Of(u).Log(len(lastPageSetting) + len(value)) {
		return
	}
	ctx, cancel := context.WithTimeout(g.life, recordSignInWithin)
	defer cancel()
	if _, err := g.cfg.Propose.Propose(ctx, &files.PutSettings{User: u, Settings: []files.Setting{{Key: lastPageSetting, Value: value}}}); err != nil {
		g.log.Info("could not record the page that a user last used", "user", u, "err", err)
	}
}

// replacedByFilm answers a script with list, and sends a person to the Film page, which replaced Desk and Takes.
func replacedByFilm(list func(*web.Call)) func(*web.Call) {
	return func(c *web.Call) {
		if web.Followed(c.RequestCtx) {
			web.Redirect(c.RequestCtx, c.Prefix+"/workshop/film"+web.Query(c.RequestCtx), fasthttp.StatusFound)
			return
		}
		list(c)
	}
}
