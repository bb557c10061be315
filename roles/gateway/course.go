package gateway

import (
	"crypto/sha256"
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// refusedAfterCourse answers a request that download-only access doesn't allow, and reports whether it did.
func (g *core) refusedAfterCourse(c *web.Call, e effect) bool {
	if e == reads || e == housekeeping || !g.cfg.Course().ReadOnly(c.User) {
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
func (g *core) opensFilm(c *web.Call) bool {
	return web.Followed(c.RequestCtx) && len(c.URI().QueryString()) == 0 && g.cfg.Course().ReadOnly(c.User)
}

// accountSuffix distinguishes an account from one with the same username in an earlier course. It is
// empty for accounts of the first course.
func (g *core) accountSuffix(u cluster.User) (suffix string) {
	archives := g.cfg.Course().Archives
	g.cfg.Tables.People(func(t *people.Table) {
		if p, _ := t.Person(u); len(archives) > 0 && p.Created >= archives[0].At {
			suffix = fmt.Sprint(":", p.Created)
		}
	})
	return suffix
}

// joined returns when an account was added. It tells apart people who have had the same username.
func (g *core) joined(u cluster.User) (at int64) {
	g.cfg.Tables.People(func(t *people.Table) {
		p, _ := t.Person(u)
		at = p.Created
	})
	return at
}

// accountID changes when a username is added again, gets a new password or has all its sessions ended.
func (g *core) accountID(u cluster.User) (id string) {
	g.cfg.Tables.People(func(t *people.Table) {
		p, _ := t.Person(u)
		id = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, u, p.Created, t.Era(u), p.Hash)))
	})
	return id
}
