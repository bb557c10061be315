// Package looks lets the instructor see a participant's ComfyUI as it is, and change
// nothing there. It promises that the page has no part in anything else of that browser.
// It refuses to say who may look: the participant does, or the class was told.
//
// A look is an address, /look/TEXT/, below which stands what that participant has below
// theirs. TEXT is signed as sessions are, and names who looks, at whom and until when. No
// cookie is given or read, so the instructor's own ComfyUI goes on in the same browser.
//
// Its pages are sandboxed: the browser takes them for another site's, one of their own
// that is never seen again. Scripts of custom nodes that run there have neither cookies nor
// storage of this address, nor a hold on the dashboard, and what the frontend would keep in
// the browser is gone with the tab. Another host name or port would do as well, and need a
// certificate or a way through the firewall; a cookie for a path would leave the storage
// shared.
package looks

import (
	"context"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/lastwork"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Prefix is where looks stand at the gateway.
const Prefix = web.LookPrefix

// ProjectorPrefix is where the gateway serves the projector window.
const ProjectorPrefix = "/workshop/projector/"

// Desk answers who looks.
type Desk struct {
	TimeZone func() cluster.TimeZone // the workshop's; nil = not set

	Life   context.Context // of the gateway
	SignIn *signin.SignIn
	Tables tables
	Last   *lastwork.Finder
	Memory *web.Memory
	Files  *frontend.Files
	Online bool // pages may talk to other sites
}

// tables are this node's copy of the rows.
type tables interface {
	People(func(*people.Table))
	Classroom(func(*classroom.Table))
}

// errOver answers who looks for longer than they may.
var errOver = cluster.Errorf(cluster.Forbidden, "Your access has ended. Access lasts up to an hour, and the participant can revoke it at any time. To view this workspace again, open it from the dashboard.")

// errOnly answers who would change something.
var errOnly = cluster.Errorf(cluster.Forbidden, "You're viewing this workspace in read-only mode, so you can't make changes.")

// Serve answers a request below Prefix; route is what answers participants below theirs.
func (d *Desk) Serve(ctx *fasthttp.RequestCtx, raw string, route func(*web.Call)) {
	defer web.Apart(ctx)
	if ctx.IsOptions() { // a page of another site asks first
		ctx.SetStatusCode(fasthttp.StatusNoContent)
		return
	}
	text, rest, _ := strings.Cut(raw[len(Prefix):], "/")
	id, err := d.SignIn.Look(text)
	if cluster.CodeOf(err) == cluster.Unauthorized {
		err = errOver
	}
	if err != nil {
		web.FailPage(ctx, "lookover", err)
		return
	}
	c := &web.Call{RequestCtx: ctx, Life: d.Life, ID: id, User: id.LooksAt(), Prefix: Prefix + text, Path: "/" + rest, Memory: d.Memory}
	if d.TimeZone != nil {
		c.TimeZone = d.TimeZone()
	}
	if rest == "state" {
		d.state(c)
		return
	}
	route(c)
}

// Refuse answers who looks and asks for more than reading. What pages write by themselves
// while they load is answered as if it was done: else they would complain of it.
func Refuse(c *web.Call, quietly bool) {
	c.PassOver()
	c.SetConnectionClose() // there may be more
	if quietly {
		c.Empty(fasthttp.StatusOK)
		return
	}
	c.Fail(errOnly)
}
