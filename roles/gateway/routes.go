package gateway

import (
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/roles/gateway/apiv2"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/internal/class/capture"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/failures"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/render"
	"github.com/ahelme/comfyume/roles/gateway/krita"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/ownmodels"
	"github.com/ahelme/comfyume/roles/gateway/ownpacks"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/uploads"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// route is one row of the table: what is answered, and by whom.
type route struct {
	method  string
	pattern string // "{name}" is one escaped segment, "{name...}" the rest
	effect  effect
	limit   int64 // of the body, in bytes; 0 = it is not read
	handle  func(*web.Call)
}

// effect says what a route does to what its user has: who looks at somebody's ComfyUI
// gets those that read, and so does a participant whose course has ended. Tests try each of the others.
type effect uint8

const (
	writes       effect = iota // refused in a read-only view
	reads                      // changes nothing
	notes                      // written by pages as they load; a read-only view gets a success response, and nothing changes
	housekeeping               // like writes, but it only controls who may see the work, or dismisses a notice, so it outlasts the course
)

// streams reports whether the handler reads the body itself, as it comes.
func (r *route) streams() bool {
	return strings.HasPrefix(r.pattern, "/upload/") || r.method == "POST" && r.pattern == "/api/v2/assets"
}

// maxSettings bounds a change of settings, in bytes: it is one entry of the log.
const maxSettings = 300 << 10

// table is every route that a signed-in participant can reach below their own
// prefix or the root, beside the frontend's static files. All of them answer from the
// caller's own rows, or those shared with them. Each exists with and without /api before it
// unless its pattern has it. A test tries each as every kind of stranger.
func (g *Gateway) table() []route {
	return slices.Concat(g.userRoutes(int64(g.cfg.MaxBody)), g.serverRoutes(), g.sharingRoutes(), g.packRoutes(), g.refusedRoutes())
}

// userRoutes are about what the user has and does.
func (g *Gateway) userRoutes(body int64) []route {
	return []route{
		{"GET", "/", reads, 0, g.usesPage(course.PageComfyUI, g.home)},
		{"GET", "/ws", reads, 0, g.hub.Socket},
		{"GET", "/user.css", reads, 0, g.userdata.Styles},
		{"GET", "/favicon.ico", reads, 0, g.assets.Favicon},
		{"GET", "/users", reads, 0, capabilities.Users},
		{"POST", "/users", reads, body, capabilities.RefusedUsers},
		{"GET", "/system_stats", reads, 0, g.caps.SystemStats},
		{"GET", "/features", reads, 0, g.caps.Features},

		{"GET", "/settings", reads, 0, g.userdata.Settings},
		{"GET", "/settings/{id}", reads, 0, g.userdata.Setting},
		{"POST", "/settings", notes, maxSettings, g.userdata.PutSettings},
		{"POST", "/settings/{id}", notes, maxSettings, g.userdata.PutSetting},

		{"GET", "/userdata", reads, 0, g.userdata.ListUserdata},
		{"GET", "/v2/userdata", reads, 0, g.userdata.ListUserdataV2},
		{"GET", "/userdata/{file}", reads, 0, g.userdata.Read},
		{"POST", "/userdata/{file}", writes, body, g.userdata.PutUserdata},
		{"DELETE", "/userdata/{file}", writes, body, g.userdata.DeleteUserdata},
		{"POST", "/userdata/{file}/move/{dest}", writes, body, g.userdata.MoveUserdata},

		{"GET", "/prompt", reads, 0, g.prompts.PromptInfo},
		{"POST", "/prompt", writes, body, g.usesPage(course.PageComfyUI, g.prompts.Prompt)},
		{"GET", "/queue", reads, 0, g.prompts.Queue},
		{"POST", "/queue", writes, body, g.prompts.ChangeQueue},
		{"POST", "/interrupt", writes, body, g.prompts.Interrupt},
		{"POST", "/free", writes, body, capabilities.Free},
		{"GET", "/history", reads, 0, g.prompts.History},
		{"POST", "/history", writes, body, g.prompts.ChangeHistory},
		{"GET", "/history/{id}", reads, 0, g.prompts.HistoryOf},
		{"GET", "/jobs", reads, 0, g.prompts.Jobs},
		{"POST", "/jobs/cancel", writes, body, g.prompts.CancelJobs},
		{"GET", "/jobs/{id}", reads, 0, g.prompts.Job},
		{"POST", "/jobs/{id}/cancel", writes, body, g.prompts.CancelJob},

		{"GET", "/view", reads, 0, g.view},
		{"HEAD", "/view", reads, 0, g.media.View},
		{"POST", "/upload/image", writes, g.cfg.MaxUpload, g.media.UploadImage},
		{"POST", "/upload/mask", writes, g.cfg.MaxUpload, g.media.UploadMask},

		{"POST", "/api/v2/jobs", writes, body, g.apiv2.Submit},
		{"GET", "/api/v2/jobs", reads, 0, g.apiv2.List},
		{"GET", "/api/v2/jobs/{id}", reads, 0, g.apiv2.Job},
		{"GET", "/api/v2/jobs/{id}/events", reads, 0, g.apiv2.Events},
		{"GET", "/api/v2/jobs/{id}/workflow", reads, 0, g.apiv2.Workflow},
		{"POST", "/api/v2/jobs/{id}/cancel", writes, body, g.apiv2.Cancel},
		{"POST", "/api/v2/assets", writes, g.cfg.MaxUpload, g.apiv2.Upload},
		{"GET", "/api/v2/assets/{id}", reads, 0, g.apiv2.Asset},
		{"DELETE", "/api/v2/assets/{id}", writes, body, g.apiv2.Remove},
		{"GET", "/api/v2/assets/{id}/content", reads, 0, g.apiv2.Content},
		{"GET", "/api/v2/assets/by-hash/{hash}", reads, 0, apiv2.NotByHash},

		{"GET", "/api/etn/image/{id}", reads, 0, g.krita.Picture},
		{"PUT", "/api/etn/image/{id}", writes, body, g.krita.Hold},
		{"GET", "/api/etn/model_info/{folder}", reads, 0, g.krita.ModelKinds},
		{"GET", "/api/etn/languages", reads, 0, krita.NoLanguages},
		{"POST", "/api/etn/workflow/{act}", writes, body, krita.NoSharedWorkflows},
		{"PUT", "/api/etn/upload/{folder}/{file}", reads, 0, krita.NoModelUploads},
	}
}

// serverRoutes are about what this ComfyUI can do.
func (g *Gateway) serverRoutes() []route {
	return []route{
		{"GET", "/object_info", reads, 0, g.caps.ObjectInfo},
		{"GET", "/object_info/{class}", reads, 0, g.caps.ObjectInfoOf},
		{"GET", "/embeddings", reads, 0, g.caps.Embeddings},
		{"GET", "/models", reads, 0, g.caps.ModelFolders},
		{"GET", "/models/{folder}", reads, 0, g.caps.ModelsIn},
		{"GET", "/experiment/models", reads, 0, g.caps.ExperimentModels},
		{"GET", "/experiment/models/{folder}", reads, 0, g.caps.ExperimentModelsIn},
		{"GET", "/experiment/models/preview/{rest...}", reads, 0, g.caps.ModelPreview},
		{"GET", "/view_metadata/{folder}", reads, 0, g.caps.ViewMetadata},
		{"GET", "/extensions", reads, 0, g.caps.Extensions},
		{"GET", "/i18n", reads, 0, g.caps.I18n},
		{"GET", "/global_subgraphs", reads, 0, g.caps.GlobalSubgraphs},
		{"GET", "/global_subgraphs/{id}", reads, 0, g.caps.GlobalSubgraph},
		{"GET", "/node_replacements", reads, 0, g.caps.NodeReplacements},
		{"GET", "/default_workflow", reads, 0, g.defaultWorkflow},
		{"GET", "/workflow_templates", reads, 0, g.workflowTemplates},
		{"GET", "/api/workflow_templates/{pack}/{file}", reads, 0, g.workflowTemplate},
		{"GET", "/templates/{file...}", reads, 0, g.officialTemplate},
		{"GET", "/docs/{file...}", reads, 0, g.assets.NodeDocs},
		{"GET", "/workshop/desk", reads, 0, replacedByFilm(g.last.Saved)},
		{"GET", "/workshop/takes", reads, 0, replacedByFilm(g.takes.List)},
		{"GET", "/workshop/film", reads, 0, g.usesPage(course.PageFilm, desk.Page("film", g.film.Get))},
		{"POST", "/workshop/film", writes, film.MaxRequest, g.film.Edit},
		{"POST", "/workshop/film/list", writes, film.MaxRequest, g.film.ReadList},
		{"POST", "/workshop/film/shots", writes, film.MaxRequest, g.film.AddShots},
		{"POST", "/workshop/film/shot", writes, film.MaxRequest, g.film.EditShot},
		{"POST", "/workshop/film/references", writes, film.MaxRequest, g.film.SetReference},
		{"GET", "/workshop/takes/home.zip", reads, 0, g.carry.Home},
		{"GET", "/workshop/cut/export.zip", reads, 0, g.carry.Editing},
		{"GET", "/workshop/ui/{file...}", reads, 0, desk.File},
		{"GET", "/workshop/templates", reads, 0, g.templateNeeds},
		{"GET", "/workshop/templates/versions", reads, 0, func(c *web.Call) { c.Answer(g.versions.Report()) }},
		{"GET", "/workshop/waiting", reads, 0, g.prompts.WaitingPage},
		{"GET", "/workshop/files", reads, 0, g.media.FilesPage},
		{"POST", "/workshop/files", writes, media.MaxPicked, g.media.RemoveFiles},
		{"GET", "/workshop/help", reads, 0, desk.Help},
		{"POST", "/workshop/takes/mark", writes, takes.MaxAsked, g.takes.Mark},
		{"POST", "/workshop/takes/note", writes, takes.MaxAsked, g.takes.Note},
		{"POST", "/workshop/takes/move", writes, takes.MaxAsked, g.takes.MoveTakes},
		{"POST", "/workshop/shots/rename", writes, takes.MaxAsked, g.takes.RenameShot},
		{"POST", "/workshop/takes/remove", writes, takes.MaxAsked, g.takes.Remove},
		{"POST", "/workshop/takes/restore", writes, takes.MaxAsked, g.takes.Restore},
		{"GET", "/workshop/takes/{take}", reads, 0, g.takes.Take},
		{"GET", "/workshop/takes/{take}/workflow", reads, 0, g.takes.Workflow},
		{"POST", "/workshop/takes/{take}/again", writes, takes.MaxAsked, g.takes.Again},
		{"GET", "/workshop/new/templates", reads, 0, g.newTakes.List},
		{"GET", "/workshop/new", reads, 0, g.newTakes.Form},
		{"POST", "/workshop/new", writes, newtake.MaxRequest, g.usesPage(course.PageFilm, g.newTakes.Create)},
		{"POST", "/workshop/capture/next", writes, capture.MaxRequest, g.captures.List},
		{"POST", "/workshop/capture", writes, capture.MaxReport, g.captures.Report},
		{"GET", "/workshop/takes/{take}/settings", reads, 0, g.dailies.Settings},
		{"POST", "/workshop/takes/{take}/daily", writes, takes.MaxAsked, g.dailies.Ask},
		{"POST", "/workshop/frames", writes, frames.MaxRequest, g.frames.Extract},
		{"GET", "/workshop/cut/render", reads, 0, g.render.Status},
		{"POST", "/workshop/cut/render", writes, render.MaxRequest, g.render.Start},
		{"POST", "/workshop/cut/render/cancel", housekeeping, render.MaxRequest, g.render.Cancel},
		{"GET", "/workshop/dailies", reads, 0, desk.Page("dailies", g.dailies.List)},
		{"POST", "/workshop/dailies/{id}/remove", writes, takes.MaxAsked, g.dailies.Withdraw},
		{"GET", "/workshop/cut", reads, 0, desk.Page("cut", g.cut.Get)},
		{"POST", "/workshop/cut", writes, cut.MaxRequest, g.cut.Save},
		{"POST", "/workshop/cut/add", writes, cut.MaxRequest, g.cut.Add},
		{"GET", "/workshop/cut/clips/{id}", reads, 0, g.cut.Clip},
		{"GET", "/workshop/uploads", reads, 0, desk.Page("uploads", g.uploads.List)},
		{"POST", "/workshop/uploads", writes, uploads.MaxAsked, g.uploads.Begin},
		{"PUT", "/workshop/uploads/{id}", writes, uploads.Part, g.uploads.Put},
		{"POST", "/workshop/uploads/{id}/finish", writes, uploads.MaxAsked, g.uploads.Finish},
		{"POST", "/workshop/uploads/{id}/cancel", writes, uploads.MaxAsked, g.uploads.Cancel},
		{"GET", "/workshop/models", reads, 0, g.models.List},
		{"GET", "/workshop/models/licences", reads, 0, g.models.Licences},
		{"POST", "/workshop/models", writes, ownmodels.MaxAsked, g.models.Fetch},
		{"POST", "/workshop/models/ask", writes, ownmodels.MaxAsked, g.models.Ask},
		{"POST", "/workshop/models/remove", writes, ownmodels.MaxAsked, g.models.Remove},
		{"GET", "/workshop/packs", reads, 0, g.packs.List},
		{"POST", "/workshop/packs", writes, ownpacks.MaxAsked, g.packs.Ask},
		{"GET", "/workshop/queue", reads, 0, g.prompts.Waiting},
		{"GET", "/workshop/failures", reads, 0, g.failures.List},
		{"POST", "/workshop/failures/dismiss", writes, failures.MaxRequest, g.failures.Dismiss},
		{"POST", "/workshop/failures/{id}/retry", writes, failures.MaxRequest, g.failures.Retry},
		{"GET", "/workshop/class", reads, 0, g.seats.Class},
		{"POST", "/workshop/look", housekeeping, seat.MaxHand, g.seats.Look},
		{"POST", "/workshop/hand", writes, seat.MaxHand, g.seats.Hand},
		{"GET", "/workshop/", reads, 0, g.seats.Page},
		{"POST", "/workshop/", writes, seat.MaxHand, g.seats.Answer},

		{"GET", "/internal/logs", reads, 0, capabilities.Logs},
		{"GET", "/internal/logs/raw", reads, 0, capabilities.LogsRaw},
		{"PATCH", "/internal/logs/subscribe", notes, 0, capabilities.Accepted},
		{"GET", "/internal/folder_paths", reads, 0, g.caps.FolderPaths},
		{"GET", "/internal/files/{type}", reads, 0, g.caps.InternalFiles},
	}
}

// sharingRoutes are about takes that the user shares, or that are shared with them.
func (g *Gateway) sharingRoutes() []route {
	return []route{
		{"GET", "/workshop/takes/{take}/share", reads, 0, g.shared.Uncleaned},
		{"POST", "/workshop/takes/{take}/share", writes, shared.MaxRequest, g.shared.Share},
		{"GET", "/workshop/shared", reads, 0, desk.Page("shared", g.shared.List)},
		{"GET", "/workshop/shared/{share}", reads, 0, g.shared.Get},
		{"POST", "/workshop/shared/{share}/withdraw", housekeeping, shared.MaxRequest, g.shared.Withdraw},
		{"GET", "/workshop/shared/{share}/media", reads, 0, g.shared.File},
		{"POST", "/workshop/shared/{share}/copy", writes, shared.MaxRequest, g.shared.Copy},
		{"GET", "/workshop/shared/{share}/comments", reads, 0, g.shared.Comments},
		{"POST", "/workshop/shared/{share}/comments", writes, shared.MaxRequest, g.shared.AddComment},
		{"POST", "/workshop/shared/{share}/comments/{comment}/remove", writes, shared.MaxRequest, g.shared.RemoveComment},
		{"POST", "/workshop/shared/{share}/read", housekeeping, shared.MaxRequest, g.shared.MarkRead},
		{"GET", "/workshop/shared/{share}/markers.edl", reads, 0, g.shared.Markers("edl")},
		{"GET", "/workshop/shared/{share}/markers.csv", reads, 0, g.shared.Markers("csv")},
	}
}

// refusedRoutes are known to pages and off in a workshop: assets, and the
// Manager, which installs code. Nobody changes anything by them.
func (g *Gateway) refusedRoutes() []route {
	out := []route{{"GET", "/api/assets", reads, 0, capabilities.AssetsOff}, {"POST", "/api/assets", reads, 0, capabilities.AssetsOff}, {"GET", "/api/tags", reads, 0, capabilities.AssetsOff}}
	for _, method := range []string{"GET", "POST", "HEAD", "PUT", "PATCH", "DELETE"} {
		out = append(out, route{method, "/api/assets/{rest...}", reads, 0, capabilities.AssetsOff})
	}
	for _, folder := range []string{"/manager", "/v2/manager", "/v2/customnode", "/v2/snapshot", "/customnode", "/snapshot", "/externalmodel"} {
		out = append(out, route{"GET", folder + "/{rest...}", reads, 0, capabilities.NoManager}, route{"POST", folder + "/{rest...}", reads, 0, capabilities.NoManager})
	}
	return out
}

// Routes lists every way in as "METHOD /pattern", for the test that tries each:
// both tables, the dashboard, looks and the frontend's files.
func (g *Gateway) Routes() []string {
	out := []string{"GET " + login.AdminPrefix + "{rest...}", "POST " + login.AdminPrefix + "{rest...}", "GET " + looks.Prefix + "{rest...}", "POST " + looks.Prefix + "{rest...}", "GET /{rest...}"}
	for _, r := range g.routes.open {
		out = append(out, "GET "+r.path)
		if r.writes {
			out = append(out, "POST "+r.path)
		}
	}
	for _, r := range g.routes.all {
		out = append(out, r.method+" "+r.pattern)
	}
	return out
}

// router finds a route by the escaped path's segments.
type router struct {
	open  []openRoute
	all   []route
	first map[string][]int // first segment -> rows
	packs map[string]bool  // the first segments of node packs' routes
}

func newRouter(g *Gateway) *router {
	r := &router{open: g.openTable(), all: g.table(), first: map[string][]int{}, packs: map[string]bool{}}
	for _, row := range g.packRoutes() {
		seg, _, _ := strings.Cut(row.pattern[1:], "/")
		r.packs[seg] = true
	}
	for i, row := range r.all {
		seg, _, _ := strings.Cut(row.pattern[1:], "/")
		r.first[seg] = append(r.first[seg], i)
	}
	return r
}

// reserved reports whether a path's first segment means something at the root
// already: a person of that name has no prefix, or they would take the word from
// everybody.
//
// Node packs' words are not reserved, because earlier releases allowed usernames such as "vhs".
// Only a whole path that is a pack's route takes precedence over that person's prefix.
func (r *router) reserved(path string) bool {
	first, _, _ := strings.Cut(path[1:], "/")
	if r.packs[first] {
		route, _, _ := r.find("GET", path)
		return route != nil
	}
	return r.first[first] != nil || slices.Contains([]string{"admin", "api", "assets", "extensions", "look", "scripts"}, first) ||
		slices.ContainsFunc(r.open, func(o openRoute) bool { return strings.Trim(o.path, "/") == first })
}

// find returns the route of a method and an escaped path with its decoded
// parameters; known says that the path exists for another method.
func (r *router) find(method, path string) (found *route, params map[string]string, known bool) {
	if !strings.HasPrefix(path, "/") {
		return nil, nil, false
	}
	seg, _, _ := strings.Cut(path[1:], "/")
	for _, i := range r.first[seg] {
		row := &r.all[i]
		p, ok := match(row.pattern, path)
		if !ok {
			continue
		}
		if row.method == method || method == "HEAD" && row.method == "GET" {
			return row, p, true
		}
		known = true
	}
	return nil, nil, known
}

// match compares a pattern with an escaped path, segment by segment.
func match(pattern, path string) (map[string]string, bool) {
	var params map[string]string
	pat, rest := pattern[1:], path[1:]
	for {
		p, patTail, patMore := strings.Cut(pat, "/")
		if name, ok := strings.CutSuffix(p, "...}"); ok {
			return with(params, name[1:], rest)
		}
		s, restTail, restMore := strings.Cut(rest, "/")
		switch {
		case strings.HasPrefix(p, "{"):
			var ok bool
			if params, ok = with(params, p[1:len(p)-1], s); !ok {
				return nil, false
			}
		case p != s:
			return nil, false
		}
		if patMore != restMore {
			return nil, false
		}
		if !patMore {
			return params, true
		}
		pat, rest = patTail, restTail
	}
}

func with(params map[string]string, name, escaped string) (map[string]string, bool) {
	v, err := url.PathUnescape(escaped)
	if err != nil || v == "" {
		return nil, false
	}
	if params == nil {
		params = map[string]string{}
	}
	params[name] = v
	return params, true
}
