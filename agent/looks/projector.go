package looks

import (
	"context"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// projectorLink answers POST /api/projector.
type projectorLink struct {
	URL   string `json:"url"`
	Until int64  `json:"until"` // milliseconds since 1970
}

// newProjectorLink puts the pass in the fragment, which browsers do not send with the page's request.
func newProjectorLink(ctx context.Context, a *admin.API) (projectorLink, error) {
	if a.Sign == nil {
		return projectorLink{}, cluster.Errorf(cluster.Forbidden, "This is a GPU-only machine, so it cannot open the projector. Use a server's dashboard instead (%s).", cure.SeeNodes.Say())
	}
	address, err := a.Door()
	if err != nil {
		return projectorLink{}, err
	}
	text, until, err := a.Sign.NewProjector(signin.Asker(ctx))
	if err != nil {
		return projectorLink{}, err
	}
	return projectorLink{URL: address + looks.ProjectorPrefix + "#" + text, Until: until.UnixMilli()}, nil
}
