package gateway

import (
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/missingroutes"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/rgthree"
	"github.com/ahelme/comfyume/roles/gateway/problems"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// packRoutes are the routes of node packs that the gateway implements itself. A pack's own
// handlers are never called, because they would answer from a GPU that all users share.
// inventory.GatewayAnswers lists the same routes for `pack add`.
func (g *comfyAPI) packRoutes() []route {
	return []route{
		{"GET", "/vhs/viewvideo", reads, 0, g.vhs.ViewVideo},
		{"GET", "/viewvideo", reads, 0, g.vhs.ViewVideo},
		{"GET", "/vhs/viewaudio", reads, 0, g.vhs.ViewAudio},
		{"GET", "/vhs/queryvideo", reads, 0, g.vhs.QueryVideo},
		{"GET", "/vhs/getpath", reads, 0, g.vhs.GetPath},
		{"GET", "/getpath", reads, 0, g.vhs.GetPath},

		{"GET", "/rgthree/logo.svg", reads, 0, g.rgthree.Logo},
		{"GET", "/rgthree/logo_markup.svg", reads, 0, g.rgthree.Logo},
		{"GET", "/rgthree/api/config", reads, 0, g.rgthree.Config},
		{"GET", "/rgthree/api/print", reads, 0, rgthree.Print},
		{"GET", "/rgthree/api/incompatible-extensions", reads, 0, g.rgthree.IncompatibleExtensions},
		{"GET", "/rgthree/api/{folder}", reads, 0, g.rgthree.List},
		{"GET", "/rgthree/api/{folder}/info", reads, 0, g.rgthree.Info},
		{"GET", "/rgthree/api/{folder}/info/refresh", reads, 0, g.rgthree.Refresh},
		{"GET", "/rgthree/api/{folder}/img", reads, 0, g.rgthree.Image},
	}
}

// refuse answers a request that has no route. If it is a node pack's, the answer and the user's pages explain that.
func (g *comfyAPI) refuse(c *web.Call, status int) {
	text := fmt.Sprintf("%d: %s", status, fasthttp.StatusMessage(status))
	var notice missingroutes.Notice
	var ofPack bool
	if method := string(c.Method()); c.ID.LooksAt() != "" { // A viewer's request must not affect the participant.
		notice, ofPack = g.missing.Explain(method, c.Path)
	} else {
		notice, ofPack = g.missing.Refused(g.life, c.User, method, c.Path)
	}
	if ofPack {
		c.SetUserValue(web.ProblemKey, problems.PackRoute(notice.Pack))
		text += fmt.Sprintf("\n\nThis address belongs to the node pack %s, and isn't available in this workshop. %s", notice.Pack, notice.Text)
	}
	c.Plain(status, text)
}

// view is GET and HEAD /view. A missing file may be one that a running node asks its user about.
func (g *comfyAPI) view(c *web.Call) {
	g.media.ViewWith(c, g.render.ServeProxy)
	if c.IsGet() && c.Response.StatusCode() == fasthttp.StatusNotFound && c.ID.LooksAt() == "" {
		g.missing.FileMissing(c.User, string(c.QueryArgs().Peek("filename")))
	}
}

// subscribeWithMonitor subscribes to jobs' events. The monitor gets each one first, so it knows the
// running node before a page can react to it.
func (g *comfyAPI) subscribeWithMonitor(deliver func(jobs.Event)) (cancel func()) {
	return g.cfg.Subscribe(func(ev jobs.Event) {
		g.missing.Observe(ev)
		deliver(ev)
	})
}

// missingRouteNotices returns a user's notices for their pages, or nil if there are none.
func (g *core) missingRouteNotices(u cluster.User) any {
	if notices := g.missing.Notices(u); len(notices) > 0 {
		return notices
	}
	return nil
}
