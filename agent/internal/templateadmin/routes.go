package templateadmin

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui"
)

// maxFile is the size of the largest upload, in bytes. The page sends only the two ends of a longer video.
const maxFile = 10 << 20

// maxBody leaves room for a file in base64, and a thumbnail.
const maxBody = maxFile*4/3 + 1<<20

type (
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

// Room returns the dashboard's routes.
func (s *Service) Room() ui.Room {
	return ui.Room{
		"POST /api/templates/read": upload(s.Read),
		"POST /api/templates/add":  upload(s.Add),
		"GET /api/templates/form":  s.serveForm,
		"POST /api/templates/form": site.Asked(func(ctx context.Context, in formRequest) (struct{}, error) {
			return struct{}{}, s.setForm(ctx, in)
		}),
		"POST /api/templates/hide": site.Asked(func(ctx context.Context, in hideRequest) (struct{}, error) {
			return struct{}{}, s.hide(ctx, in.Name, in.Hidden)
		}),
		"POST /api/templates/order": site.Asked(func(ctx context.Context, in orderRequest) (struct{}, error) {
			return struct{}{}, s.order(ctx, in.Names)
		}),
		"POST /api/templates/remove": site.Asked(func(ctx context.Context, in removeRequest) (struct{}, error) {
			return struct{}{}, s.remove(ctx, in.Name)
		}),
	}
}

// upload is site.Asked for a body that contains a file.
func upload(do func(context.Context, Addition) (Added, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var out Added
		in, err := readAddition(w, r)
		if err == nil {
			out, err = do(r.Context(), in)
		}
		if err != nil {
			site.Refuse(w, err)
			return
		}
		site.Answer(w, http.StatusOK, out)
	}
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
