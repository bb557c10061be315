// Package pictures shows the instructor what people make: the newest picture of each
// person while it is made, and what their jobs have given. It promises that nothing is
// made while nobody looks, that a page with a slow line is shown less and nothing old,
// that no stranger's picture is unpacked in this process, and that previews stay in
// memory: no file, no log and no other machine's table has them. It refuses to show
// anything on a machine that only runs jobs.
//
//	pictures.go  who answers: this node's gateway, or another's
//	wall.go      everybody's newest picture, as one stream
//	results.go   what somebody's jobs have made, and who has looked at it
//	series.go    a long image sequence as one of those results
//	playback.go  tickets, with which the player streams those files
//	shared.go    the files of shared takes
//
// Gateways hear what all jobs say and keep the files, so they answer; other nodes that
// hold the table ask one of them.
//
//	GET api/pictures              frames: a length, {"user","kind","prompt_id","at"}, a length, a picture
//	GET api/results?of=USER       [{"prompt_id","title","ended","files":[File]}]
//	GET api/result?id=ID[&w=640]  the file, or a picture of it at most so many pixels wide and high
//	GET api/result?id=ID&proxy=1  its proxy, for formats that browsers cannot show
//	GET api/result?id=ID&play=1   a video with its index at the front
//	GET api/result?facts=1&id=ID  its prompt and seed, if staff may see them (facts.go); share=ID instead for a shared take
//	GET api/template/thumbnail?id=SUM  a template's thumbnail (thumbnail.go)
//	POST api/playback             {"user"[,"ticket"]} issues or renews a {"ticket"}
//	POST api/playback             {"shared":true[,"ticket"]} does so for takes shared with staff: playback?ticket=T&share=ID
//	POST api/playback/end         {"ticket"} revokes it
//	GET playback?ticket=T&id=ID   like api/result, with the ticket in place of a sign-in
//
// Lengths are 4 bytes, big-endian. A picture of no bytes takes the last one of that user
// away; with no user it says that the line is there.
package pictures

import (
	"io"
	"net/http"
	"sync"

	"github.com/ahelme/comfyume/agent/internal/review"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/picture"
	"github.com/ahelme/comfyume/ui"
)

// Pictures answers for one node.
type Pictures struct {
	Shared *review.Service // serves shared takes; set it before Room is used

	node  *node.Node
	shelf picture.Shelf

	mu   sync.Mutex
	said map[cluster.User]preview // the newest of each person

	noting sync.Mutex // one look at a time is noted

	tickets ticketStore
}

// verb asks a gateway for what a page of another node wants.
const verb peer.Verb = "pictures"

// New returns what a node shows, and answers other nodes.
func New(n *node.Node) *Pictures {
	p := &Pictures{node: n, said: map[cluster.User]preview{}}
	if n.Core != nil {
		peer.HandleStream(n.Server, verb, peer.CoreOnly, func(w http.ResponseWriter, r *http.Request, _ peer.Who) error { return p.answer(w, r) })
	}
	return p
}

// Room is what the dashboard's page asks for.
func (p *Pictures) Room() ui.Room {
	return ui.Room{
		"GET /api/pictures":           p.room(p.show),
		"GET /api/results":            p.room(p.results),
		"GET /api/result":             p.room(p.result),
		"GET /api/shares/media":       p.room(p.sharedMedia),
		"GET /api/shares/markers":     p.room(p.sharedMarkers),
		"GET /api/template/thumbnail": p.room(p.templateThumbnail),
		"POST /api/playback":          p.room(p.issueTicket),
		"POST /api/playback/end":      site.Asked(p.revokeTicket),
		"GET /" + ui.PlaybackPath:     p.room(p.playback),
	}
}

var (
	errGuest     = cluster.Errorf(cluster.Forbidden, "Previews and results aren't available on a GPU-only machine. Open the dashboard on a server.")
	errNoGateway = cluster.Errorf(cluster.Unavailable, "Previews and results are unavailable until the workshop's web server is back online.")
)

func (p *Pictures) room(f func(w http.ResponseWriter, r *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := error(errGuest)
		if p.node.Core != nil {
			err = f(w, r)
		}
		if err != nil {
			site.Refuse(w, err)
		}
	}
}

// show answers here if this node has a gateway, else with what another says.
func (p *Pictures) show(w http.ResponseWriter, r *http.Request) error {
	if p.node.Self.HasRole(cluster.Gateway) {
		return p.answer(w, r)
	}
	err := error(errNoGateway)
	for _, id := range p.node.Gateways() {
		if err = p.relay(w, r, id); cluster.CodeOf(err) != cluster.Unavailable {
			break
		}
	}
	return err
}

// answer gives the bytes that a request names, or else the stream.
func (p *Pictures) answer(w http.ResponseWriter, r *http.Request) error {
	switch {
	case !p.node.Self.HasRole(cluster.Gateway):
		return errNoGateway
	case r.URL.Query().Has("facts"):
		return p.facts(w, r)
	case r.URL.Query().Has("share"):
		return p.Shared.ServeFile(w, r)
	case r.URL.Query().Has("id"):
		return p.file(w, r)
	}
	p.stream(w, r)
	return nil
}

// relay hands on what a gateway answers, as it comes. What signed the page in stays here.
func (p *Pictures) relay(w http.ResponseWriter, r *http.Request, to cluster.NodeID) error {
	ask, err := http.NewRequestWithContext(r.Context(), http.MethodGet, "?"+r.URL.RawQuery, http.NoBody)
	if err != nil {
		return err
	}
	if part := r.Header.Get("Range"); part != "" {
		ask.Header.Set("Range", part)
	}
	from, err := p.node.Client.Do(to, verb, ask)
	if err != nil {
		return err
	}
	defer from.Body.Close()
	for _, name := range []string{"Accept-Ranges", "Cache-Control", "Content-Disposition", "Content-Length", "Content-Range", "Content-Security-Policy", "Content-Type", "Cross-Origin-Resource-Policy", "X-Content-Type-Options"} {
		if value := from.Header.Get(name); value != "" {
			w.Header().Set(name, value)
		}
	}
	w.WriteHeader(from.StatusCode)
	_, _ = io.Copy(flushing{w}, from.Body) // a page whose line breaks asks again
	return nil
}

// flushing sends each piece at once.
type flushing struct{ http.ResponseWriter }

func (f flushing) Write(b []byte) (int, error) {
	n, err := f.ResponseWriter.Write(b)
	if err == nil {
		err = http.NewResponseController(f.ResponseWriter).Flush()
	}
	return n, err
}
