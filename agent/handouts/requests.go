package handouts

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/ui"
)

// The verbs of a gateway.
const (
	verbGive peer.Verb = "handouts/give"
	verbList peer.Verb = "handouts/list"
)

// serve lets any core node hand out at this gateway.
func serve(s *peer.Server, d *Desk) {
	peer.Handle(s, verbGive, peer.CoreOnly, func(ctx context.Context, _ peer.Who, in ask) (Given, error) { return d.give(ctx, in) })
	peer.Handle(s, verbList, peer.CoreOnly, func(context.Context, peer.Who, struct{}) ([]userdata.Workflow, error) {
		return d.Documents.Workflows(d.Own), nil
	})
}

// AtGateway asks the nearest gateway.
type AtGateway func(ctx context.Context, v peer.Verb, in, out any) error

// Room returns the dashboard's routes from Operations.
func Room(at AtGateway) ui.Room { return Operations(at).Room() }

// Operations returns those for sending workflows to the class.
func Operations(at AtGateway) api.Table {
	list := func(ctx context.Context) ([]userdata.Workflow, error) {
		all := []userdata.Workflow{}
		err := at(ctx, verbList, struct{}{}, &all)
		return all, err
	}
	send := func(ctx context.Context, r Request) (out Given, _ error) {
		in, err := askOf(ctx, r)
		if err == nil {
			err = at(ctx, verbGive, in, &out)
		}
		return out, err
	}
	return api.Table{
		api.Op("handouts.workflows", "GET /api/workflows", api.Staff, api.Get(list), "List the instructor's saved workflows, newest first."),
		api.Op("handouts.send", "POST /api/handout", api.Staff, api.Decoded(readRequest, send), "Send a workflow to participants.", &classroom.HandOut{}),
	}
}

// Request is the body of POST api/handout. The workflow is From, Workflow, File or in Picture.
type Request struct {
	Name     string          `json:"name"`
	Note     string          `json:"note,omitempty"`
	Users    []cluster.User  `json:"users,omitempty"`    // empty = everybody
	From     string          `json:"from,omitempty"`     // a path of api/workflows
	Workflow json.RawMessage `json:"workflow,omitempty"` // as ComfyUI's page saves it
	File     []byte          `json:"file,omitempty"`     // a JSON file as it is on disk, in any encoding
	Picture  []byte          `json:"png,omitempty"`      // one that ComfyUI made; its first PictureHead bytes are enough
}

// MaxRequest bounds it, in bytes. PictureHead is as much of a picture as has its workflow.
const (
	MaxRequest  = 16 << 20
	PictureHead = 8 << 20
)

// maxBody leaves room for a file of MaxRequest bytes in base64.
const maxBody = MaxRequest*4/3 + 64<<10

func readRequest(w http.ResponseWriter, r *http.Request) (in Request, err error) {
	tooLarge := cluster.Errorf(cluster.TooLarge, "This workflow is over %d MB. This is usually caused by images pasted into nodes. Upload those images as files instead.", MaxRequest>>20)
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return in, tooLarge
	}
	if err != nil {
		return in, cluster.Errorf(cluster.Invalid, "The workflow was not fully received. Try again.")
	}
	raw = written.UTF8(raw)
	var body struct {
		Request
		User cluster.User `json:"user"` // ignoring it would send the handout to everyone
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return in, cluster.Errorf(cluster.Invalid, "invalid request: %s", cluster.MessageOf(written.JSONError(raw, err)))
	}
	if in = body.Request; body.User != "" && !slices.Contains(in.Users, body.User) {
		in.Users = append(in.Users, body.User)
	}
	if in.File != nil {
		if in.Workflow, err = written.JSON(in.File); err != nil {
			return in, cluster.Errorf(cluster.Invalid, "Couldn't read this workflow: %s.", cluster.MessageOf(err))
		}
	}
	if len(in.Workflow) >= MaxRequest {
		return in, tooLarge
	}
	return in, nil
}

func askOf(ctx context.Context, in Request) (ask, error) {
	actor := cluster.Actor(ctx)
	if actor == "" {
		return ask{}, cluster.Errorf(cluster.Unauthorized, "sign in first")
	}
	if err := cluster.CheckLength("note", in.Note, classroom.MaxNote); err != nil {
		return ask{}, err
	}
	if len(in.Picture) > 0 {
		if in.Workflow = web.WorkflowInPNG(in.Picture); in.Workflow == nil {
			return ask{}, cluster.Errorf(cluster.Invalid, "There is no workflow in this image. Use a PNG file saved by ComfyUI. Editing it in another app can remove the workflow.")
		}
	}
	return ask{cluster.Visible(in.Name), cluster.Visible(in.Note), in.Users, in.From, comfy.Pack(in.Workflow), actor}, nil
}
