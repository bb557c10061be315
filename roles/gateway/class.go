package gateway

import (
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway/adminproxy"
	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/internal/class/capture"
	"github.com/ahelme/comfyume/roles/gateway/internal/class/helppage"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/ownmodels"
	"github.com/ahelme/comfyume/roles/gateway/ownpacks"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// class serves what connects participants with the instructor and each other: signing in, messages,
// sharing, requests for models and packs, and the dashboard.
type class struct {
	*core
	login    *login.Pages
	admin    *adminproxy.Proxy
	looks    *looks.Desk // the instructor's read-only view of a workspace
	shared   *shared.Handler
	seats    *seat.Seats // each participant's inbox and raised hand
	packs    *ownpacks.Desk
	captures *capture.Service
}

func newClass(core *core, films *films) *class {
	g, cfg := &class{core: core}, &core.cfg
	g.login = login.New(g.life, cfg.SignIn, g.log)
	g.login.Title, g.login.WorksInComfyUI = g.courseTitle, g.worksInComfyUI // The released constructor doesn't take these.
	g.admin = adminproxy.New(adminproxy.Config{Handler: cfg.Admin, File: cfg.AdminFile, Login: g.login, Logger: g.log})
	g.looks = &looks.Desk{
		Life: g.life, TimeZone: cfg.TimeZone, SignIn: cfg.SignIn, Tables: cfg.Tables, Last: g.last, Memory: g.memory, Files: cfg.Frontend, Online: cfg.Online,
	}
	g.shared = &shared.Handler{
		Store: g.shares, Instructor: cfg.PriorityUser, Takes: g.takes, TakeRows: cfg.Tables.Takes, History: g.reader.Made,
		Catalogue: cfg.Tables.Catalogue, Documents: g.userdata, Media: g.media, Propose: cfg.Propose, Quotas: g.sys.Quotas,
		RenderTitle: films.cut.RenderTitle, Previews: films.render,
	}
	g.seats = seat.New(seat.Config{
		Classroom: cfg.Tables.Classroom, Files: cfg.Tables.Files, Propose: cfg.Propose, Quotas: g.sys.Quotas, Now: cfg.Now,
		Handouts: g.userdata.Handouts, Titles: g.catalog.Titles, Shares: g.shared.Version, OwnShares: g.shared.OwnVersion,
		Queue: cfg.Standing, Called: cfg.Called, Name: cfg.SignIn.Called, TimeZone: cfg.TimeZone, Course: cfg.Course,
		MissingRoutes: g.missingRouteNotices, Repeats: films.repeatNotices, Losses: cfg.Losses, Account: g.accountID, Joined: g.joined,
	})
	g.packs = &ownpacks.Desk{Leader: cfg.Packs, Quotas: g.sys.Quotas}
	g.captures = &capture.Service{System: g.sys, Catalog: g.catalog, Known: g.caps, Instructor: cfg.PriorityUser}
	return g
}

var helpPage = sync.OnceValue(func() func(*web.Call, []byte) { return desk.Filled("help") })

// help includes the terms of the models that the visible templates need, or that were downloaded for everyone.
func (g *class) help(c *web.Call) {
	shown := g.templates.Refresh().Shown()
	var models []catalogue.Model
	for _, m := range g.cfg.Tables.Catalogue().Models() {
		needed := slices.ContainsFunc(m.RequiredBy(), func(name string) bool { return slices.Contains(shown, name) })
		if m.Owner == "" && (needed || m.Wanted != 0 && len(m.RequiredBy()) == 0) {
			models = append(models, m)
		}
	}
	helppage.Serve(c, helpPage(), g.cfg.Manual, models)
}

// routes are those of a signed-in participant. The sign-in pages and the projector are in Gateway.openTable.
func (g *class) routes() []route {
	return []route{
		{"GET", "/workshop/help", reads, 0, g.help},
		{"GET", "/workshop/class", reads, 0, g.seats.Class},
		{"POST", "/workshop/look", housekeeping, seat.MaxHand, g.seats.Look},
		{"POST", "/workshop/hand", writes, seat.MaxHand, g.seats.Hand},
		{"GET", "/workshop/", reads, 0, g.seats.Page},
		{"POST", "/workshop/", writes, seat.MaxHand, g.seats.Answer},

		{"GET", "/workshop/takes/{take}/share", reads, 0, g.shared.Uncleaned},
		{"POST", "/workshop/takes/{take}/share", writes, shared.MaxRequest, g.shared.Share},
		{"GET", "/workshop/shared", reads, 0, desk.Page("shared", g.shared.List)},
		{"GET", "/workshop/shared/{share}", reads, 0, g.shared.Get},
		{"POST", "/workshop/shared/{share}/withdraw", housekeeping, shared.MaxRequest, g.shared.Withdraw},
		{"GET", "/workshop/shared/{share}/media", reads, 0, g.shared.File},
		{"POST", "/workshop/shared/{share}/copy", writes, shared.MaxRequest, g.shared.Copy},
		{"POST", "/workshop/shared/{share}/add", writes, shared.MaxRequest, g.shared.Add},
		{"GET", "/workshop/shared/{share}/comments", reads, 0, g.shared.Comments},
		{"POST", "/workshop/shared/{share}/comments", writes, shared.MaxRequest, g.shared.AddComment},
		{"POST", "/workshop/shared/{share}/comments/{comment}/remove", writes, shared.MaxRequest, g.shared.RemoveComment},
		{"POST", "/workshop/shared/{share}/read", housekeeping, shared.MaxRequest, g.shared.MarkRead},
		{"GET", "/workshop/shared/{share}/markers.edl", reads, 0, g.shared.Markers("edl")},
		{"GET", "/workshop/shared/{share}/markers.csv", reads, 0, g.shared.Markers("csv")},

		{"GET", "/workshop/models", reads, 0, g.models.List},
		{"GET", "/workshop/models/licences", reads, 0, g.models.Licences},
		{"POST", "/workshop/models", writes, ownmodels.MaxAsked, g.models.Fetch},
		{"POST", "/workshop/models/ask", writes, ownmodels.MaxAsked, g.models.Ask},
		{"POST", "/workshop/models/remove", writes, ownmodels.MaxAsked, g.models.Remove},
		{"GET", "/workshop/packs", reads, 0, g.packs.List},
		{"POST", "/workshop/packs", writes, ownpacks.MaxAsked, g.packs.Ask},

		{"POST", "/workshop/capture/next", writes, capture.MaxRequest, g.captures.List},
		{"POST", "/workshop/capture", writes, capture.MaxReport, g.captures.Report},
	}
}

func (g *class) courseTitle() string { return g.cfg.Course().Title }

// closeEndedSessions disconnects the dashboards whose sign-in is no longer valid.
func (g *class) closeEndedSessions() { g.admin.Dismiss(g.cfg.SignIn.Holds) }
