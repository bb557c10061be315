// Package pictures shows the instructor what people make: the newest picture of each
// person while it is made, and what their jobs have given. It promises that nothing is
// made while nobody looks, that a page with a slow line is shown less and nothing old,
// that no stranger's picture is unpacked in this process, and that previews stay in
// memory: no file, no log and no other machine's table has them. It refuses to show
// anything on a machine that only runs jobs.
//
// Gateways hear what all jobs say and keep the files, so they answer; other nodes that
// hold the table ask one of them.
package pictures

import (
	"io"
	"net/http"
	"sync"

	"github.com/ahelme/comfyume/agent/internal/review"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/picture"
)

// Pictures answers for one node.
type Pictures struct {
	Shared *review.Service // serves shared takes

	node  *node.Node
	shelf picture.Shelf

	mu   sync.Mutex
	said map[cluster.User]preview // the newest of each person

	noting sync.Mutex // one look at a time is noted

	tickets ticketStore
}

// verb asks a gateway for what a page of another node wants.
const verb peer.Verb = "pictures"

// NewWith returns the previews, results and shared takes that a node shows, and answers other nodes.
func NewWith(n *node.Node, shared *review.Service) *Pictures {
	p := &Pictures{Shared: shared, node: n, said: map[cluster.User]preview{}}
	if n.Core != nil {
		peer.HandleStream(n.Server, verb, peer.CoreOnly, func(w http.ResponseWriter, r *http.Request, _ peer.Who) error { return p.answer(w, r) })
	}
	return p
}

var (
	errGuest     = cluster.Errorf(cluster.Forbidden, "Previews and results aren't available on a GPU-only machine. Open the dashboard on a server.")
	errNoGateway = cluster.Errorf(cluster.Unavailable, "Previews and results are unavailable until the workshop's web server is back online.")
)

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
