package shared

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/internal/scrub"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

type shareRequest struct {
	Audience
	Workflow bool   `json:"workflow"`
	Title    string `json:"title"`
}

// Share is POST /workshop/takes/{take}/share.
func (h *Handler) Share(c *web.Call) {
	var in shareRequest
	if c.Read(&in) && h.mayLog(c) {
		view, err := h.share(c, &in)
		answer(c, view, err)
	}
}

func (h *Handler) share(c *web.Call, in *shareRequest) (View, error) {
	all := h.Takes.All(c)
	i := slices.IndexFunc(all, func(t takes.Take) bool { return t.ID == c.Params["take"] })
	if i < 0 {
		return View{}, cluster.Errorf(cluster.NotFound, "This take no longer exists. Reload the page.")
	}
	take := &all[i]
	cmd := &sharing.Put{
		Owner: c.User, Take: take.ID, File: files.Picked{Place: take.File.Place, Ref: take.File.Ref}, Frames: int64(len(take.Frames())),
		Title: cluster.Plain(in.Title, MaxRequest), To: sharing.Audience(in.Audience), Workflow: in.Workflow,
	}
	switch { // shot and file names can quote the prompt, so they are never the default
	case cmd.Title != "":
	case take.Number > 0:
		cmd.Title = fmt.Sprint("Take ", take.Number)
	default:
		cmd.Title = "Untitled"
	}
	candidate := &entry{Share: sharing.Share{Owner: c.User, Workflow: in.Workflow}, file: take.File}
	var source workflowSource
	if in.Workflow {
		var err error
		if source, err = h.source(c, candidate); err != nil {
			return View{}, err
		}
	}
	if err := h.checkShareable(c, candidate, source.hadSecrets); err != nil {
		return View{}, err
	}
	done, err := web.Commit(c, h.Propose, cmd)
	if err != nil {
		return View{}, err
	}
	var id int64
	if err := done.Decode(&id); err != nil {
		return View{}, err
	}
	e, err := h.Store.find(sharing.Participant(c.User), id)
	view := withRoute(h.Store.view(&e))
	view.KeysRemoved = source.hadSecrets
	return view, err
}

// checkShareable refuses a share that recipients could not open, or whose file would give away too much.
func (h *Handler) checkShareable(ctx context.Context, e *entry, hasKeys bool) error {
	if ref, _ := e.content(Original); ref != "" {
		file, _, err := h.Store.openClean(ctx, ref)
		if err == nil {
			return file.Close()
		}
		if !errors.Is(err, scrub.ErrUnsupported) {
			return err
		}
	}
	switch {
	case !e.Workflow:
		return cluster.Errorf(cluster.Invalid, "This file may contain its workflow, which can't be removed from this type of file. Include the workflow, or save the take as MP4, WebM or PNG.")
	case hasKeys:
		return cluster.Errorf(cluster.Invalid, "This take's workflow contains an API key, which can't be removed from this type of file. Save the take as MP4, WebM or PNG.")
	}
	return nil
}
