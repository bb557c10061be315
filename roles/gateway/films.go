package gateway

import (
	"net/http"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/carry"
	"github.com/ahelme/comfyume/roles/gateway/dailies"
	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/delta"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/paidnodes"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/dependents"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/drafts"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/failures"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/render"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/uploads"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// films serves the Film, Cut and Uploads pages.
type films struct {
	*core
	cut     *cut.Service
	frames  *frames.Service
	render  *render.Service
	carry   *carry.Carrier // exports
	uploads *uploads.Desk

	failures *failures.Handler
	dailies  *dailies.Desk // overnight renders
	newTakes *newtake.Service
	drafts   *drafts.Service

	dependents *dependents.Service
}

func newFilms(core *core) *films {
	g, cfg := &films{core: core}, &core.cfg
	g.cut = &cut.Service{System: g.sys, Takes: g.takes, Shots: g.shots, Media: g.media, Film: g.film, Shares: g.shares}

	g.frames = &frames.Service{System: g.sys, Takes: g.takes, Media: g.media, Runner: g.converter}
	g.render = render.New(render.Config{System: g.sys, Node: cfg.Node, Replica: cfg.Replica, Films: g.filmStore, Cuts: g.cut, Frames: g.frames, Runner: g.converter})

	g.carry = carry.New(carry.Config{
		Takes: g.takes, Documents: g.userdata, InputFile: g.media.UserFile, Uploads: g.media.Uploads, Blobs: cfg.Blobs,
		Entry: g.reader.Made, Catalogue: cfg.Tables.Catalogue, Prober: g.media.Prober(), Known: g.caps,
		Markers: g.shares.MarkersByTake, OpenClean: g.shares.OpenClean, Cut: g.cut.Export, Films: g.cut,
	})
	g.uploads = &uploads.Desk{
		Dir: cfg.UploadDir, Most: cfg.MaxUpload, Media: g.media, Models: g.models, People: cfg.Tables.People, Quotas: g.sys.Quotas,
		IsFrame: g.isFrame, Thumbnails: uploads.NewThumbnails(g.media, g.converter),
	}

	g.failures = &failures.Handler{System: g.sys, Jobs: g.reader, Submissions: g.submit}
	g.drafts = &drafts.Service{System: g.sys, Takes: g.takes, Media: g.media, Frames: g.frames, Submissions: g.submit}
	g.newTakes = &newtake.Service{
		System: g.sys, Takes: g.takes, Submissions: g.submit, Known: g.caps, Drafts: g.drafts, Frames: g.frames, Prices: paidnodes.NewPrices(),
		Documents: g.userdata, CanvasRuns: cache.New[cluster.Ref, newtake.CanvasRun](2 << 20), Forms: cache.New[newtake.FormKey, newtake.BuiltForm](64 << 20),
		Media: g.media, Shots: g.shots, Catalog: g.catalog, Failures: g.failures, Prompts: g.prompts, Scheduler: limits{core}, Allowances: cfg.Allowances,
	}
	g.dailies = &dailies.Desk{Tables: cfg.Tables, NewTakes: g.newTakes, Propose: cfg.Propose, Quotas: g.sys.Quotas, Now: cfg.Now, History: g.reader}
	g.dependents = &dependents.Service{System: g.sys, Takes: g.takes, Film: g.film, Shares: sharingTables(cfg.Tables), Submissions: g.submit}
	return g
}

func (g *films) routes() []route {
	patched := delta.New().Handler
	return []route{
		{"GET", "/workshop/desk", reads, 0, replacedByFilm(g.last.Saved)},
		{"GET", "/workshop/film", reads, 0, g.usesPage(course.PageFilm, g.opensFilm(desk.Page("film", patched(g.film.Get))))},
		{"GET", "/workshop/films", reads, 0, g.film.GetList},
		{"POST", "/workshop/films", writes, film.MaxRequest, g.film.Create},
		{"POST", "/workshop/films/open", writes, film.MaxRequest, g.film.Reopen},
		{"POST", "/workshop/films/delete", writes, film.MaxRequest, g.dependents.DeleteFilm},
		{"POST", "/workshop/film", writes, film.MaxRequest, g.film.Edit},
		{"GET", "/workshop/film/destination", reads, 0, g.film.Destination},
		{"POST", "/workshop/film/list", writes, film.MaxList, g.film.ReadList},
		{"POST", "/workshop/film/shots", writes, film.MaxList, g.film.AddShots},
		{"POST", "/workshop/film/shot", writes, film.MaxRequest, g.film.EditShot},
		{"POST", "/workshop/film/references", writes, film.MaxRequest, g.film.SetReference},
		{"GET", "/workshop/ui/{file...}", reads, 0, desk.File},

		{"GET", "/workshop/takes", reads, 0, replacedByFilm(patched(g.takes.List))},
		{"GET", "/workshop/takes/home.zip", reads, 0, g.carry.Home},
		{"POST", "/workshop/takes/mark", writes, takes.MaxAsked, g.film.SaveFirst(g.takes.Mark)},
		{"POST", "/workshop/takes/note", writes, takes.MaxAsked, g.takes.Note},
		{"POST", "/workshop/takes/move", writes, takes.MaxAsked, g.takes.MoveTakes},
		{"POST", "/workshop/shots/rename", writes, takes.MaxAsked, g.takes.RenameShot},
		{"POST", "/workshop/takes/remove", writes, takes.MaxAsked, g.dependents.RemoveTakes},
		{"POST", "/workshop/takes/restore", writes, takes.MaxAsked, g.dependents.RestoreTakes},
		{"GET", "/workshop/dependents", reads, 0, g.dependents.Get},
		{"GET", "/workshop/takes/{take}", reads, 0, g.takes.Take},
		{"GET", "/workshop/takes/{take}/workflow", reads, 0, g.takes.Workflow},
		{"POST", "/workshop/takes/{take}/again", writes, takes.MaxAsked, g.takes.Again},
		{"POST", "/workshop/frames", writes, frames.MaxRequest, g.frames.Extract},

		{"GET", "/workshop/new/templates", reads, 0, g.newTakes.List},
		{"GET", "/workshop/new/workflows", reads, 0, g.newTakes.Workflows},
		{"GET", "/workshop/new", reads, 0, patched(g.newTakes.Form)},
		{"POST", "/workshop/new", writes, newtake.MaxRequest, g.usesPage(course.PageFilm, g.newTakes.Create)},
		{"GET", "/workshop/takes/{take}/settings", reads, 0, g.dailies.Settings},
		{"POST", "/workshop/takes/{take}/daily", writes, takes.MaxAsked, g.dailies.Ask},
		{"GET", "/workshop/dailies", reads, 0, replacedByFilm(patched(g.dailies.List))},
		{"POST", "/workshop/dailies/{id}/remove", writes, takes.MaxAsked, g.dailies.Withdraw},
		{"POST", "/workshop/dailies/{id}/alone", writes, takes.MaxAsked, g.drafts.RenderAlone},
		{"GET", "/workshop/failures", reads, 0, patched(g.failures.List)},
		{"POST", "/workshop/failures/dismiss", writes, failures.MaxRequest, g.failures.Dismiss},
		{"POST", "/workshop/failures/{id}/retry", writes, failures.MaxRequest, g.failures.Retry},

		{"GET", "/workshop/cut/export.zip", reads, 0, g.carry.Editing},
		{"GET", "/workshop/cut/render", reads, 0, g.render.Status},
		{"POST", "/workshop/cut/render", writes, render.MaxRequest, g.render.Start},
		{"POST", "/workshop/cut/render/cancel", housekeeping, render.MaxRequest, g.render.Cancel},
		{"GET", "/workshop/cut", reads, 0, g.opensFilm(desk.Page("cut", patched(g.cut.Get)))},
		{"POST", "/workshop/cut", writes, cut.MaxRequest, g.cut.Save},
		{"POST", "/workshop/cut/add", writes, cut.MaxRequest, g.cut.Add},
		{"GET", "/workshop/cut/clips/{id}", reads, 0, g.cut.Clip},

		{"GET", "/workshop/files", reads, 0, g.media.FilesPage},
		{"POST", "/workshop/files", writes, media.MaxPicked, g.dependents.CancelRenders(g.media.RemoveFiles)},
		{"GET", "/workshop/uploads", reads, 0, desk.Page("uploads", patched(g.uploads.List))},
		{"POST", "/workshop/uploads", writes, uploads.MaxAsked, g.uploads.Begin},
		{"PUT", "/workshop/uploads/{id}", writes, uploads.Part, g.uploads.Put},
		{"POST", "/workshop/uploads/{id}/finish", writes, uploads.MaxAsked, g.uploads.Finish},
		{"POST", "/workshop/uploads/{id}/cancel", writes, uploads.MaxAsked, g.uploads.Cancel},
	}
}

// opensFilm wraps a page that shows one film. A program's request is passed on unchanged.
func (g *films) opensFilm(page func(*web.Call)) func(*web.Call) {
	return func(c *web.Call) {
		if web.Followed(c.RequestCtx) {
			if id := g.film.Open(c); id != "" {
				c.QueryArgs().Set("film", id)
				web.Redirect(c.RequestCtx, c.Prefix+c.Path+"?"+c.QueryArgs().String(), http.StatusFound)
				return
			}
		}
		page(c)
	}
}

// isFrame reports whether an upload was extracted from a video.
func (g *films) isFrame(u cluster.User, content cluster.Ref) (is bool) {
	g.sys.Tables.Files(func(t *files.Table) { is = lineage.IsFrame(t, u, content) })
	return is
}
