package models

import (
	"context"
	"net/http"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// The requests of POST /api/models. Each has the fields of status.ModelAction that its verbs read.
type (
	namesRequest struct {
		Names []string `json:"names"` // models' IDs or file names
	}
	fetchRequest struct {
		namesRequest
		Link   string `json:"link"`
		SHA256 string `json:"sha256"`
		First  bool   `json:"first"` // before all other downloads
	}
	prefetchRequest struct {
		Templates []string `json:"names"`    // empty for all templates
		Optional  bool     `json:"optional"` // includes the models of bypassed and muted nodes
		First     bool     `json:"first"`
	}
	removeRequest struct {
		namesRequest
		Force bool `json:"force"` // even if it is in use
	}
	termsRequest struct {
		Terms catalogue.Terms `json:"terms"`
	}
)

// actions are the verbs of POST /api/models. They run on the leader.
func (m *Models) actions() api.Table {
	cancel := func(ctx context.Context, one status.Model) error {
		return m.edit(ctx, one.ID, catalogue.Cancelled, func(row *catalogue.Model) { row.Wanted, row.Replace, row.Remove = 0, 0, nil })
	}
	remove := func(ctx context.Context, in removeRequest) (status.Models, error) {
		return m.forNamed(ctx, in.Names, func(ctx context.Context, one status.Model) error { return m.removeOne(ctx, one, in.Force) })
	}
	each := func(apply modelFunc) api.Handler {
		return api.Verb(func(ctx context.Context, in namesRequest) (status.Models, error) {
			return m.forNamed(ctx, in.Names, apply)
		})
	}
	who, log := api.Software, &catalogue.Put{}
	return api.Table{
		api.Op("models.show", "show", who, api.Verb(m.show), "Get some models, or all."),
		api.Op("models.download", "fetch", who, api.Verb(m.download), "Download models, or add one by its link.", log),
		api.Op("models.download-for-templates", "prefetch", who, api.Verb(m.downloadForTemplates), "Download template models.", log),
		api.Op("models.cancel", "cancel", who, each(cancel), "Cancel downloads, or removals that are still pending.", log).Needs("names"),
		api.Op("models.verify", "verify", who, api.Verb(m.verify), "Check the checksums of some models, or all.", log),
		api.Op("models.accept", "accept", who, each(m.acceptOne), "Accept the file that the machines have as the right one.", log).Needs("names"),
		api.Op("models.back-up", "keep", who, each(m.keepOne), "Keep models on the servers and in backups.", log).Needs("names"),
		api.Op("models.share", "share", who, each(m.share), "Share a participant's model with the class.", log).Needs("names"),
		api.Op("models.remove", "rm", who, api.Verb(remove), "Remove models from every machine.", log).Needs("names"),
		api.Op("models.set-terms", "terms", who, api.Verb(m.setTerms), "Change the model download settings.", &catalogue.SetTerms{}),
	}
}

// Operations returns the model library's.
func (m *Models) Operations() api.Table {
	read := func(w http.ResponseWriter, r *http.Request) (status.ModelAction, error) {
		a := status.ModelAction{Verb: "show"}
		err := site.Decode(w, r, &a)
		return a, err
	}
	return append(api.Verbs("POST /api/models", "verb", read, m.Do, m.actions()),
		api.Op("models.list", "GET /api/models", api.Software, api.Get(m.All), "List the models."))
}

// Room returns the dashboard's routes from Operations.
func (m *Models) Room() ui.Room { return m.Operations().Room() }
