package agent

import (
	"net/http"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// open puts in place what the gateway shows of this node.
func (r *roles) open(dashboard http.Handler, h *life.Health) {
	r.dashboard.Store(&dashboard)
	r.health.Store(h)
}

// admin is the dashboard for the instructor and assistants at the gateway.
func (r *roles) admin(actor string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		h := r.dashboard.Load()
		if h == nil {
			site.Refuse(w, life.ErrOpening)
			return
		}
		(*h).ServeHTTP(w, req.WithContext(cluster.ActedBy(req.Context(), actor)))
	})
}

// healthz is /healthz at the gateway.
func (r *roles) healthz(all bool) (status int, body []byte) {
	if h := r.health.Load(); h != nil {
		return h.Answer(all)
	}
	return life.Opening(r.began).Answer(all)
}

// compareEvery is how often templates are compared with what the workers have.
const compareEvery = 5 * time.Second

// templates are the workshop's with the workers that can run them, and what single
// workers lack. Workers that are reserved for paid services are not compared.
func (r *roles) templates(paid map[cluster.WorkerID]cluster.NodeID) ([]status.Template, []reports.Lack) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.gateway.Load()
	if set := g.TemplateSet(); set != r.comparedSet || time.Since(r.compared) >= compareEvery {
		r.comparedSet = set
		each, known := g.LackingAt()
		each = slices.DeleteFunc(each, func(l templates.WorkerLacks) bool { return paid[l.Worker] != "" })
		known = slices.DeleteFunc(known, func(id cluster.WorkerID) bool { return paid[id] != "" })
		r.compared = time.Now()
		r.able, r.lacking = reports.Compare(g.Templates(), each, known)
	}
	return r.able, r.lacking
}

// troubles are the newest refused requests of each person: what the instructor
// sees when somebody says that it does not work.
func (r *roles) troubles() map[cluster.User]status.Request {
	out := map[cluster.User]status.Request{}
	for u, list := range r.gateway.Load().Problems() {
		if u != "" && len(list) > 0 {
			out[u] = list[0]
		}
	}
	return out
}
