// Package looks opens a participant's ComfyUI to the instructor, who sees it and changes
// nothing. It promises that each look stands where that participant reads it, before there
// is anything to see. Whether it is allowed is the table's to say; what is seen is the
// gateway's. It also issues the other read-only link, the projector's.
package looks

import (
	"context"
	"fmt"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

// Look answers POST /api/look: where to see it, or that its owner was asked first.
type Look struct {
	User  cluster.User `json:"user"`
	URL   string       `json:"url,omitempty"`
	Asked bool         `json:"asked,omitempty"`
}

// Room is what the dashboard's page asks.
func Room(a *admin.API, n *node.Node) ui.Room { return Operations(a, n).Room() }

// Operations returns those that issue read-only links.
func Operations(a *admin.API, n *node.Node) api.Table {
	look := func(ctx context.Context, in Look) (Look, error) { return at(ctx, a, n.Core, a.Username(in.User)) }
	projector := func(ctx context.Context, _ struct{}) (projectorLink, error) { return newProjectorLink(ctx, a) }
	return api.Table{
		api.Op("class.view-workspace", "POST /api/look", api.Staff, api.JSON(look), "Get a link to a user's workspace, or ask for their consent.", &classroom.LookAt{}).Needs("user"),
		api.Op("shares.projector", "POST /api/projector", api.Staff, api.JSON(projector),
			"Create a projector link. Its fragment is the pass parameter of the gateway's GET /workshop/projector/playlist and /workshop/projector/clips/{id}."),
	}
}

// at notes a look at a user's ComfyUI and opens it, or asks them.
func at(ctx context.Context, a *admin.API, core *node.Core, u cluster.User) (Look, error) {
	if core == nil || a.Sign == nil {
		return Look{}, cluster.Errorf(cluster.Forbidden, "This is a GPU-only machine, so it cannot open workspaces. Use a server's dashboard instead (%s).", cure.SeeNodes.Say())
	}
	switch who, known := a.Person(u); {
	case !known:
		return Look{}, cluster.Errorf(cluster.NotFound, "there is no user %q: %s", u, cure.SeeUsers.Say())
	case who.Disabled:
		return Look{}, cluster.Errorf(cluster.Conflict, "%s is blocked: unblock them first", u)
	}
	door, err := a.Door()
	if err != nil {
		return Look{}, err
	}
	out, err := core.Propose.Propose(ctx, &classroom.LookAt{User: u})
	if err != nil {
		return Look{}, err
	}
	var began int64
	if err := out.Decode(&began); err != nil {
		return Look{}, fmt.Errorf("could not decode the start time of the workspace view: %w", err)
	}
	if began == 0 {
		return Look{User: u, Asked: true}, nil
	}
	text, err := a.Sign.NewLook(signin.Asker(ctx), u, began)
	return Look{User: u, URL: door + looks.Prefix + text + "/"}, err
}
