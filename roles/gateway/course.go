package gateway

import (
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// course returns the current course. It must not be called while a table is being read.
func (g *Gateway) course() course.Table {
	if g.cfg.Course == nil {
		return course.Table{}
	}
	return g.cfg.Course()
}

// refusedAfterCourse answers a request that download-only access doesn't allow, and reports whether it did.
func (g *Gateway) refusedAfterCourse(c *web.Call, e effect) bool {
	if e == reads || e == housekeeping || !g.course().ReadOnly(c.User) {
		return false
	}
	c.PassOver()
	c.SetConnectionClose() // the rest of the body is not read
	if e == notes {
		c.Empty(fasthttp.StatusOK)
	} else {
		c.Fail(course.ErrEnded)
	}
	return true
}

// opensFilm reports whether a visit to ComfyUI should open Film instead, where the downloads are.
// A link to a particular workflow still opens it.
func (g *Gateway) opensFilm(c *web.Call) bool {
	return web.Followed(c.RequestCtx) && len(c.URI().QueryString()) == 0 && g.course().ReadOnly(c.User)
}

// neverExpires reports whether a result is exempt from the retention period. Participants were told that
// they can download their work until a date, and restored results get a full period again.
func (g *Gateway) neverExpires(u cluster.User, p files.Place) bool {
	current := g.course()
	restored, ok := current.Restoration(u)
	return current.ReadOnly(u) || ok && g.cfg.Now().UnixMilli()-restored.At < g.cfg.KeepOutputs().Milliseconds() || g.takes.Starred(u, p) ||
		g.cut.Uses(g.life, u, p) || g.film.IsReference(g.life, u, p)
}

// accountSuffix distinguishes an account from one with the same username in an earlier course. It is
// empty for accounts of the first course.
func (g *Gateway) accountSuffix(u cluster.User) (suffix string) {
	archives := g.course().Archives
	g.cfg.Tables.People(func(t *people.Table) {
		if p, _ := t.Person(u); len(archives) > 0 && p.Created >= archives[0].At {
			suffix = fmt.Sprint(":", p.Created)
		}
	})
	return suffix
}
