package templateadmin

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// maxFile is the size of the largest upload, in bytes. The page sends only the two ends of a longer video.
const maxFile = 10 << 20

// maxBody leaves room for a file in base64, and a thumbnail.
const maxBody = maxFile*4/3 + 1<<20

type (
	formQuery struct {
		Name string `query:"name"`
	}
	hideRequest struct {
		Name   string `json:"name"`
		Hidden bool   `json:"hidden"`
	}
	orderRequest struct {
		Names []string `json:"names"`
	}
	removeRequest struct {
		Name string `json:"name"`
	}
)

// Operations returns those for managing templates.
func (s *Service) Operations() api.Table {
	form := func(_ context.Context, in formQuery) (formAnswer, error) { return s.form(in.Name) }
	hide := func(ctx context.Context, in hideRequest) error { return s.hide(ctx, in.Name, in.Hidden) }
	order := func(ctx context.Context, in orderRequest) error { return s.order(ctx, in.Names) }
	remove := func(ctx context.Context, in removeRequest) error { return s.remove(ctx, in.Name) }
	who := api.Templates
	table := api.Table{
		api.Op("templates.check", "POST /api/templates/read", who, api.Decoded(readAddition, s.Read), "Check a template without adding it."),
		api.Op("templates.add", "POST /api/templates/add", who, api.Decoded(readAddition, s.Add),
			"Add or replace a template, from a file of up to 10 MB or a path from GET /api/workflows.", &classroom.PutTemplate{}, &classroom.SetTemplateTitle{}),
		api.Op("templates.get-form", "GET /api/templates/form", who, api.JSON(form), "Get a template's form, and the fields that can be added.").Needs("name"),
		api.Op("templates.set-form", "POST /api/templates/form", who, api.Do(s.setForm), "Save a template's form. Omit fields for the defaults.",
			&classroom.SetTemplateForm{}, &classroom.SetTemplatePurpose{}, &classroom.SetTemplateSettings{}).Needs("name"),
		api.Op("templates.hide", "POST /api/templates/hide", who, api.Do(hide), "Hide or show a template.", &classroom.HideTemplate{}).Needs("name"),
		api.Op("templates.order", "POST /api/templates/order", who, api.Do(order), "Set the order of the templates.", &classroom.OrderTemplates{}),
		api.Op("templates.remove", "POST /api/templates/remove", who, api.Do(remove), "Remove a template.", &classroom.RemoveTemplate{}).Needs("name"),
	}
	for i := range table {
		table[i].Summary += " This needs the gateway role."
	}
	return table
}

func readAddition(w http.ResponseWriter, r *http.Request) (in Addition, err error) {
	tooLarge := cluster.Errorf(cluster.TooLarge, "This file is over the limit of %d MB. Export the workflow from ComfyUI, and add that file.", maxFile>>20)
	if r.ContentLength > maxBody {
		return in, tooLarge
	}
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return in, tooLarge
	} else if err != nil {
		return in, cluster.Errorf(cluster.Invalid, "The file was not fully received. Try again.")
	}
	if err := site.Unmarshal(raw, &in); err != nil {
		return in, err
	}
	if len(in.Workflow) > maxFile {
		return in, tooLarge
	}
	return in, nil
}
