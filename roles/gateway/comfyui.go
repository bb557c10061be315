package gateway

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/roles/gateway/apiv2"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/rgthree"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/vhs"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/changes"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/render"
	"github.com/ahelme/comfyume/roles/gateway/krita"
	"github.com/ahelme/comfyume/roles/gateway/live"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// comfyAPI serves ComfyUI's page, HTTP API and WebSocket, as if each participant had a ComfyUI of their own.
type comfyAPI struct {
	*core
	hub     *live.Hub // the open WebSockets
	apiv2   *apiv2.API
	krita   *krita.Desk
	vhs     *vhs.Handler
	rgthree *rgthree.Handler
	looks   *looks.Desk
	render  *render.Service // for the proxies of uploads
}

func newComfyAPI(core *core, films *films, class *class) *comfyAPI {
	g, cfg := &comfyAPI{core: core, looks: class.looks, render: films.render}, &core.cfg
	g.hub = live.New(live.Config{
		Tables: cfg.Tables, Watch: cfg.Watch, Subscribe: g.subscribeWithMonitor, Tell: cfg.Tell, Jobs: g.reader, Logger: g.log, Now: cfg.Now,
		HeldUp: g.prompts.HoldsUp, Ended: g.submit.Ended, Replies: g.replies,
		Flags: g.caps.Flags(), Catalogue: g.caps.Changed, Holds: cfg.SignIn.Holds, Dismissed: class.closeEndedSessions,
		Class: class.seats.Message, BriefClass: class.seats.BriefMessage, SharesVersion: class.shared.Version, Fallback: cfg.Fallback,
		Work: changes.New(g.sys, g.takes),
	})
	g.apiv2 = apiv2.New(apiv2.Config{
		Tables: cfg.Tables, Prompts: g.prompts, Reader: g.reader, Media: g.media, Turns: cfg.Turns, Subscribe: cfg.Subscribe, Holds: cfg.SignIn.Holds,
	})
	g.krita = &krita.Desk{Media: g.media, Known: g.caps}
	g.vhs = vhs.New(vhs.Config{System: g.sys, Media: g.media, Converter: g.converter})
	g.rgthree = &rgthree.Handler{Workshop: g.caps}
	return g
}

// relayUpdates refreshes users' open pages until ctx ends.
func (g *comfyAPI) relayUpdates(ctx context.Context) {
	for ctx.Err() == nil {
		for _, u := range g.sys.Updates.Next(ctx) {
			g.hub.Refresh(u)
		}
	}
}

func (g *comfyAPI) routes() []route {
	return slices.Concat(g.userRoutes(int64(g.cfg.MaxBody)), g.serverRoutes(), g.packRoutes(), refusedRoutes())
}

// userRoutes are about what the user has and does.
func (g *comfyAPI) userRoutes(body int64) []route {
	return []route{
		{"GET", "/", reads, 0, g.resumesFilm(g.usesPage(course.PageComfyUI, g.home))},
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
		{"POST", "/workshop/repair", housekeeping, body, userdata.Repair}, // Workflows still open after the course.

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
		{"HEAD", "/view", reads, 0, g.view},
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
func (g *comfyAPI) serverRoutes() []route {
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
		{"GET", "/workshop/templates", reads, 0, g.templateNeeds},
		{"GET", "/workshop/templates/versions", reads, 0, func(c *web.Call) { c.Answer(g.versions.Report()) }},
		{"GET", "/workshop/waiting", reads, 0, g.prompts.WaitingPage},
		{"GET", "/workshop/queue", reads, 0, g.prompts.Waiting},
		{"POST", "/workshop/queue/resume", writes, maxSettings, g.submit.Resume},

		{"GET", "/internal/logs", reads, 0, capabilities.Logs},
		{"GET", "/internal/logs/raw", reads, 0, capabilities.LogsRaw},
		{"PATCH", "/internal/logs/subscribe", notes, 0, capabilities.Accepted},
		{"GET", "/internal/folder_paths", reads, 0, g.caps.FolderPaths},
		{"GET", "/internal/files/{type}", reads, 0, g.caps.InternalFiles},
	}
}

// refusedRoutes are known to pages and off in a workshop: assets, and the
// Manager, which installs code. Nobody changes anything by them.
func refusedRoutes() []route {
	out := []route{{"GET", "/api/assets", reads, 0, capabilities.AssetsOff}, {"POST", "/api/assets", reads, 0, capabilities.AssetsOff}, {"GET", "/api/tags", reads, 0, capabilities.AssetsOff}}
	for _, method := range []string{"GET", "POST", "HEAD", "PUT", "PATCH", "DELETE"} {
		out = append(out, route{method, "/api/assets/{rest...}", reads, 0, capabilities.AssetsOff})
	}
	for _, folder := range []string{"/manager", "/v2/manager", "/v2/customnode", "/v2/snapshot", "/customnode", "/snapshot", "/externalmodel"} {
		out = append(out, route{"GET", folder + "/{rest...}", reads, 0, capabilities.NoManager}, route{"POST", folder + "/{rest...}", reads, 0, capabilities.NoManager})
	}
	return out
}
