package agent

import (
	"net/http"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/internal/trial"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// report returns the status that this node sends to the others.
func (a *serviceStage) report() reports.Report {
	r := reports.Report{Member: a.self, Space: a.space(), Workers: a.roles.fleet.Load().Rows()}
	r.Disk, r.Member.Level = r.Space.Used, trial.Limit(a.cfg.StateDir, r.Member.Level)
	r.Standby = a.standby.Report()
	r.NotifyFlag = len(a.cfg.NotifyTo) > 0
	r.AutoCertificate = a.cfg.AutoCertificate()
	if h := a.site.Health.Load(); h != nil {
		r.Health, r.Problems = h.Report(), h.Problems()
	}
	if f := a.roles.fleet.Load(); f != nil {
		r.Wrong, r.Bill, r.Replica = f.Wrong(), f.Bill(), a.cfg.ProbeListen != ""
		r.BlobAck = a.cfg.BlobAck
	}
	if c := a.node.Core; c != nil {
		r.Hears = a.node.Reports.Hears(time.Now())
		status := c.Raft.Status()
		r.Log, r.Waits, r.Concerns = &status, c.Waits(), slices.Concat(a.guard.Problems(), a.guard.LogProblems(), a.operator.Concerns())
		if c.Scheduler != nil {
			r.Forecast = a.operator.Explain(c.Scheduler.Forecast())
		}
		r.Missing = r.Space.Missing
		if c.Mirror != nil {
			r.Lost = c.Mirror.MissingRefs(node.MaxLost)
		}
		if b := a.backupManager.Current(); b != nil && !b.Standby() {
			r.Backups = b.States()
		}
	}
	if g := a.roles.gateway.Load(); g != nil {
		r.Sockets, r.Troubles, r.Door, r.DoorUntil = g.Sockets(), a.roles.troubles(), a.publicAddress(), a.roles.endpoint.Load().validUntil()
		r.Templates, r.Lacks = a.roles.templates(a.node.Core.Machine.PaidOnly())
		r.Frontend, r.Described = a.frontend.Files.Version(), dashboard.DescribedBy(g)
		r.FrontendFixed, r.FrontendMissing = a.frontend.Fixed, a.frontend.Missing()
		r.Loaded, r.LastActivity = g.LoadedDefinitions(), g.LastActivity()
	}
	return r
}

// dashboardFor is the dashboard for the instructor and assistants at the gateway.
func (a *nodeStage) dashboardFor(actor string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if a.site.Health.Load() == nil {
			site.Refuse(w, life.ErrOpening)
			return
		}
		a.dashboard.ServeHTTP(w, req.WithContext(cluster.ActedBy(req.Context(), actor)))
	})
}

// healthz is /healthz at the gateway.
func (a *clusterStage) healthz(all bool) (status int, body []byte) {
	if h := a.site.Health.Load(); h != nil {
		return h.Answer(all)
	}
	return life.Opening(a.opened).Answer(all)
}

// compareEvery is how often templates are compared with what the workers have.
const compareEvery = 5 * time.Second

// templates are the workshop's with the workers that can run them, and what single
// workers lack. Workers that are reserved for paid services only count for the templates that need no GPU.
func (r *roles) templates(paid map[cluster.WorkerID]cluster.NodeID) ([]status.Template, []reports.Lack) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.gateway.Load()
	if set := g.TemplateSet(); set != r.comparedSet || time.Since(r.compared) >= compareEvery {
		r.comparedSet = set
		all := g.Templates()
		each, known := g.LackingAt()
		withPaid, _ := reports.Compare(all, each, known)
		each = slices.DeleteFunc(each, func(l templates.WorkerLacks) bool { return paid[l.Worker] != "" })
		known = slices.DeleteFunc(known, func(id cluster.WorkerID) bool { return paid[id] != "" })
		r.compared = time.Now()
		r.able, r.lacking = reports.Compare(all, each, known)
		for i, t := range withPaid {
			if t.PaidOnly {
				r.able[i] = t
			}
		}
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
