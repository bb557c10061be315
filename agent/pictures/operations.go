package pictures

import (
	"context"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/ui"
)

// These describe the parameters of the routes that stream files.
type (
	variantParameters struct {
		Play  string `query:"play"`  // 1 for a video with its index at the front
		Proxy string `query:"proxy"` // 1 for its proxy, for formats that browsers can't show
		Info  string `query:"info"`  // 1 for its description
	}
	resultParameters struct {
		variantParameters
		ID    string `query:"id"`
		Width int    `query:"w"`     // a thumbnail of at most this many pixels each way
		Facts string `query:"facts"` // 1 for its prompt and seed, if the workspace may be viewed or the workflow was shared
		Share string `query:"share"` // with facts, instead of id
	}
	sharedParameters struct {
		variantParameters
		Share  string `query:"share"`
		Poster string `query:"poster"` // 1 for its poster
	}
	playbackParameters struct {
		sharedParameters
		Ticket string `query:"ticket"`
		ID     string `query:"id"`    // a result, instead of share
		Small  int    `query:"small"` // a thumbnail's size
	}
	markerParameters struct {
		Share  string `query:"share"`
		Format string `query:"format"` // edl or csv
	}
	thumbnailParameters struct {
		ID string `query:"id"` // its checksum
	}
)

// Operations returns those for previews, results and their playback.
func (p *Pictures) Operations() api.Table {
	const anyFile = "*/*"
	viewed := &classroom.LookAt{}
	onServer := api.Table{
		api.Op("results.follow-previews", "GET /api/pictures", api.Staff, api.Raw[api.None, []byte]("application/octet-stream", p.show),
			"Follow everyone's newest image. Each frame is a length, {user, kind, prompt_id, at}, a length and the image; lengths are 4 bytes, big-endian. "+
				"An empty image removes the user's last one, or is a heartbeat if there is no user."),
		api.Op("results.list", "GET /api/results", api.Staff, api.JSON(p.results), "List a user's results.", viewed),
		api.Op("results.get", "GET /api/result", api.Staff, api.Raw[resultParameters, factsReply](anyFile, p.result), "Get a result.", viewed),
		api.Op("results.create-ticket", "POST /api/playback", api.Staff, api.JSON(p.issueTicket), "Create or renew a playback ticket, for a user's results or for shared takes.", viewed),
		api.Op("results.play", "GET /playback", api.Ticket, api.Raw[playbackParameters, []byte](anyFile, p.playback), "Stream a result or shared take with a ticket.", viewed).Needs("ticket"),
		api.Op("shares.media", "GET /api/shares/media", api.Staff, api.Raw[sharedParameters, []byte](anyFile, p.sharedMedia), "Get a shared take, without its metadata.").Needs("share"),
		api.Op("shares.markers", "GET /api/shares/markers", api.Staff, api.Raw[markerParameters, []byte](anyFile, p.sharedMarkers), "Get a shared take's comments as markers.").Needs("share"),
		api.Op("templates.thumbnail", "GET /api/template/thumbnail", api.Staff, api.Raw[thumbnailParameters, []byte]("image/jpeg", p.templateThumbnail), "Get a template's thumbnail.").Needs("id"),
	}.Requiring(func(context.Context) error {
		if p.node.Core == nil {
			return errGuest
		}
		return nil
	})
	return append(onServer, api.Op("results.revoke-ticket", "POST /api/playback/end", api.Staff, api.JSON(p.revokeTicket), "Revoke a playback ticket."))
}

// Room returns the dashboard's routes from Operations.
func (p *Pictures) Room() ui.Room { return p.Operations().Room() }
