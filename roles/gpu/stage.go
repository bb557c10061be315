package gpu

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gpu/internal/progress"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// errNoSecrets says that the job needs its user's tokens and nobody has them.
var errNoSecrets = errors.New("the user's API credentials are no longer available")

// prepare brings everything to ComfyUI that the job needs and makes the body of
// its prompt.
func (a *attempt) prepare(ctx context.Context) (json.RawMessage, error) {
	a.staging.Store(true)
	defer a.staging.Store(false)
	req, err := comfy.UnpackRequest(a.Row.Body)
	if err != nil {
		return nil, outcome.Unusable(err)
	}
	a.Req = req
	if err := a.files.check(req); err != nil {
		return nil, err
	}
	send := *req
	if a.Row.Secrets != "" {
		found := false
		err := a.w.insist(ctx, func(ctx context.Context) (err error) {
			send.Secrets, found, err = a.w.cfg.Secrets(ctx, a.Lease)
			return err
		})
		switch {
		case err != nil:
			return nil, err
		case !found:
			return nil, errNoSecrets
		}
	}
	if err := a.files.stage(ctx); err != nil {
		return nil, err
	}
	a.tracker = progress.New(a.Graph, a.Listed.Info, req.PartialExecutionTargets)
	send.Prompt, send.PromptID, send.ClientID = a.Graph.Bytes(), a.ID, a.w.clientID()
	send.ExtraData = a.w.requestPreviews(send.ExtraData)
	send.Number, send.Front = nil, false
	body, err := send.Encode()
	if err != nil {
		return nil, outcome.Unusable(err)
	}
	return body, nil
}
