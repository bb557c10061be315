package handouts

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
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

// Room is what the dashboard asks, and the command line:
//
//	GET  api/workflows  those of the instructor's ComfyUI, the newest first
//	POST api/handout    one of them, or one that comes along, to people
func Room(at AtGateway) ui.Room {
	return ui.Room{
		"GET /api/workflows": func(w http.ResponseWriter, r *http.Request) {
			all := []userdata.Workflow{}
			answer(w, &all, at(r.Context(), verbList, struct{}{}, &all))
		},
		"POST /api/handout": func(w http.ResponseWriter, r *http.Request) {
			var out Given
			in, err := readAsk(w, r)
			if err == nil {
				err = at(r.Context(), verbGive, in, &out)
			}
			answer(w, &out, err)
		},
	}
}

func answer(w http.ResponseWriter, out any, err error) {
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, out)
}

// Request is the body of POST api/handout. The workflow is From, Workflow or in Picture.
type Request struct {
	Name     string          `json:"name"`
	Note     string          `json:"note,omitempty"`
	Users    []cluster.User  `json:"users,omitempty"`    // empty = everybody
	From     string          `json:"from,omitempty"`     // a path of api/workflows
	Workflow json.RawMessage `json:"workflow,omitempty"` // as ComfyUI's page saves it
	Picture  []byte          `json:"png,omitempty"`      // one that ComfyUI made; its first PictureHead bytes are enough
}

// MaxRequest bounds it, in bytes. PictureHead is as much of a picture as has its workflow.
const (
	MaxRequest  = 16 << 20
	PictureHead = 8 << 20
)

func readAsk(w http.ResponseWriter, r *http.Request) (ask, error) {
	var in Request
	var large *http.MaxBytesError
	switch err := json.NewDecoder(http.MaxBytesReader(w, r.Body, MaxRequest)).Decode(&in); {
	case errors.As(err, &large):
		return ask{}, cluster.Errorf(cluster.TooLarge, "This workflow is over %d MB. This is usually caused by images pasted into nodes. Upload those images as files instead.", MaxRequest>>20)
	case err != nil:
		return ask{}, cluster.Errorf(cluster.Invalid, "invalid request: %v", err)
	}
	actor := cluster.Actor(r.Context())
	if actor == "" {
		return ask{}, cluster.Errorf(cluster.Unauthorized, "sign in first")
	}
	if len(in.Picture) > 0 {
		if in.Workflow = inPicture(in.Picture); in.Workflow == nil {
			return ask{}, cluster.Errorf(cluster.Invalid, "There is no workflow in this image. Use a PNG file saved by ComfyUI. Editing it in another app can remove the workflow.")
		}
	}
	return ask{in.Name, in.Note, in.Users, in.From, comfy.Pack(in.Workflow), actor}, nil
}
