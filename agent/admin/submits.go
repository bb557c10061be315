package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway"
)

// The verbs by which a node without a gateway queues workflows at one.
const (
	verbSubmit peer.Verb = "submit"
	verbRetry  peer.Verb = "retry"
)

// submission is POST /prompt as if the user had sent it; submitted answers it.
type submission struct {
	User  cluster.User `cbor:"1,keyasint"`
	Body  []byte       `cbor:"2,keyasint"`
	Actor string       `cbor:"3,keyasint"` // who did it for the user
}

// retrial asks for an ended job to be queued again.
type retrial struct {
	Job   jobs.ID `cbor:"1,keyasint"`
	Actor string  `cbor:"2,keyasint"`
}

type submitted struct {
	Status int    `cbor:"1,keyasint"`
	Answer []byte `cbor:"2,keyasint"`
}

// ServeSubmits lets other core nodes queue workflows at this gateway.
func ServeSubmits(s *peer.Server, g *gateway.Gateway) {
	peer.Handle(s, verbSubmit, peer.CoreOnly, func(ctx context.Context, _ peer.Who, in submission) (out submitted, err error) {
		out.Status, out.Answer = submitTo(cluster.ActedBy(ctx, in.Actor), g, in.User, in.Body)
		return out, nil
	})
	peer.Handle(s, verbRetry, peer.CoreOnly, func(ctx context.Context, _ peer.Who, in retrial) (jobs.ID, error) {
		return retryAt(cluster.ActedBy(ctx, in.Actor), g, in.Job)
	})
}

// queueFor queues a workflow for a user, at whatever gateway is there.
func (a *API) queueFor(ctx context.Context, user cluster.User, body []byte) (status int, answer []byte, err error) {
	if _, known := a.Person(user); !known {
		return 0, nil, a.noUser(user)
	}
	var out submitted
	err = a.node.AtGateway(ctx, verbSubmit, submission{user, body, cluster.Actor(ctx)}, &out)
	return out.Status, out.Answer, err
}

// QueueAgain queues a job again.
func (a *Actions) QueueAgain(ctx context.Context, id jobs.ID) (again jobs.ID, err error) {
	err = a.node.AtGateway(ctx, verbRetry, retrial{id, cluster.Actor(ctx)}, &again)
	return again, err
}

// retryAt queues an ended job again. ComfyUI's refusals become errors that can be sent between servers.
func retryAt(ctx context.Context, g *gateway.Gateway, id jobs.ID) (jobs.ID, error) {
	again, err := g.Retry(ctx, id)
	if refused, ok := errors.AsType[*comfy.PromptError](err); ok {
		err = cluster.Errorf(cluster.Invalid, "%s's workflow could not be queued again: %s", id.User, refused.Detail.Message)
	}
	return again, err
}

// submitTo is POST /prompt, as if the user's own page had sent it.
func submitTo(ctx context.Context, g *gateway.Gateway, user cluster.User, body []byte) (status int, answer []byte) {
	accepted, err := g.Submit(ctx, user, body)
	var refused *comfy.PromptError
	switch {
	case err == nil:
		return http.StatusOK, accepted.Encode()
	case errors.As(err, &refused):
		return refused.HTTPStatus(), refused.Encode()
	}
	code := cluster.CodeOf(err)
	answer, err = json.Marshal(cluster.Error{Code: code, Message: cluster.MessageOf(err)})
	if err != nil {
		return http.StatusInternalServerError, nil
	}
	return code.Status(), answer
}
