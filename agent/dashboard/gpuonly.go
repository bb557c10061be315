package dashboard

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// ServeView lets nodes that hold no table show this one's.
func ServeView(s *peer.Server, source ui.Source) {
	ServeViewWithArchives(s, source, func() map[cluster.User]int { return nil })
}

// ServeViewWithArchives is ServeView that also sends the result of node.Node.Archived.
func ServeViewWithArchives(s *peer.Server, source ui.Source, archived func() map[cluster.User]int) {
	var mu sync.Mutex
	// Each kind of response is built at most twice a second, however many machines ask.
	responses, made := map[node.ViewRequest]node.Shown{}, map[node.ViewRequest]time.Time{}
	peer.Handle(s, node.VerbView, peer.Workers, func(_ context.Context, who peer.Who, in node.ViewRequest) (out node.Shown, err error) {
		if who.Believed(peer.OfOthers) && !in.Brief {
			out.Archived = archived()
			out.JSON, err = json.Marshal(source.View())
			return out, err
		}
		mu.Lock()
		defer mu.Unlock()
		if time.Since(made[in]) < node.GuestTick/2 {
			return responses[in], nil
		}
		if core, ok := source.(*Core); ok && in.Brief {
			out.JSON, err = json.Marshal(core.brief())
		} else {
			out.JSON, err = json.Marshal(forGPUOnly(source.View()))
		}
		if err == nil {
			out.Archived = archived()
			responses[in], made[in] = out, time.Now()
		}
		return out, err
	})
}

// briefView is the part of a status.View that a GPU machine needs while nobody is looking at it.
type briefView struct {
	Head   status.Head   `json:"head"`
	Nodes  []status.Node `json:"nodes"`
	People []username    `json:"people"` // which it removes from a diagnostic file
}

type username struct {
	Name cluster.User `json:"name"`
}

func (v *Core) brief() briefView {
	all := v.Node.Reports.List()
	log := v.logStatus(all)
	out := briefView{Head: v.head(log, all), Nodes: v.nodes(log, all)}
	v.Node.Core.Machine.People(func(t *people.Table) {
		for _, p := range t.People() {
			out.People = append(out.People, username{p.Name})
		}
	})
	return out
}

// forGPUOnly leaves out what people write, and what went wrong for them: it is nobody's
// business on a rented machine.
func forGPUOnly(v status.View) status.View {
	v.Attention = slices.DeleteFunc(v.Attention, quotesConnectionTest)
	v.Audit, v.Backups, v.Connections, v.Classroom = nil, nil, nil, status.Classroom{}
	v.Machines = slices.DeleteFunc(v.Machines, func(m status.Machine) bool { return m.Node == "" })
	for i := range v.Machines {
		v.Machines[i].Rental = nil
	}
	for i := range v.People {
		p := &v.People[i]
		p.Title, p.Error, p.Cure, p.Advice, p.HandText = string(p.Name), "", "", "", ""
	}
	for _, list := range [][]status.Job{v.Queue, v.Recent} {
		for i := range list {
			list[i].Title, list[i].Reason, list[i].Cure, list[i].Advice, list[i].At = "", "", "", "", ""
		}
	}
	v.Attention, v.Checklist, v.Problems, v.Verdict = withoutPeople(v.Attention), nil, nil, status.Verdict{}
	// That machine's doctor only needs the state of the GPUs.
	v.Readiness = slices.DeleteFunc(v.Readiness, func(p status.Problem) bool {
		return p.Subject.Worker == "" && condition.Lookup(p.Code).Check != condition.NoGPU.Check
	})
	return v
}

func withoutPeople(all []status.Problem) (out []status.Problem) {
	for _, p := range all {
		if p.User == "" {
			out = append(out, p)
		}
	}
	return out
}

// GPUOnly is the dashboard of a node that holds no table: what a core node
// showed last, with its age, and this node's own health.
type GPUOnly struct{ Node *node.Node }

// View adds this machine's own state to a server's view.
func (g *GPUOnly) View() status.View {
	s := g.Node
	v, via, at := s.GPUOnly.Dashboard()
	own := s.RefreshReport()
	v.Schema, v.Now = status.SchemaVersion, time.Now().UnixMilli()
	v.Head.Node, v.Head.Version, v.Head.Ready, v.Head.Degraded = s.Self.Name, s.Self.Version, own.Health.Ready, own.Health.Degraded
	v.Head.Via, v.Head.ReadOnly = via, g.readOnly(v)
	v.Head.ReadOnlySummary = v.Head.ReadOnly
	workers := slices.Clone(own.Workers)
	for i := range workers {
		workers[i].Node = s.Self.Name
	}
	if v.Workers == nil && v.Machines == nil {
		v.Workers = workers
	}
	if at.IsZero() {
		v.Nodes = []status.Node{{ID: s.Self.ID, Name: s.Self.Name, Roles: s.Self.Roles, Version: s.Self.Version, Level: s.Self.Level, State: "alive", Disk: own.Disk, Space: own.Space}}
	} else {
		v.Head.Seen = at.UnixMilli()
	}
	if v.Machines == nil { // No server has answered, or it runs an older release.
		v.Machines = attention.Machines(attention.Facts{}, v)
	}
	s.GPUOnly.Mu.Lock()
	trouble := s.GPUOnly.Trouble
	s.GPUOnly.Mu.Unlock()
	mine := own.Say(func(id cluster.WorkerID) string { return string(id) }, time.Now())
	if trouble != "" {
		mine = slices.Insert(mine, 0, condition.NotJoined.New(condition.Args{Node: s.Self.Name, Detail: trouble}))
	}
	faults, _ := attention.Workers(status.View{Now: v.Now, Nodes: v.Nodes, Workers: workers}, nil)
	v.Attention = condition.Merge(slices.Concat(mine, faults, v.Attention)) // The server's copies may be out of date.
	return v
}

// Printed is what a ComfyUI of this machine printed; of others it is not told.
func (g *GPUOnly) Printed(ctx context.Context, id cluster.WorkerID, lines int) (out status.Printed, err error) {
	if !strings.HasPrefix(string(id), g.Node.Self.Name+"/") {
		return out, cluster.Errorf(cluster.Forbidden, "this is a GPU-only machine, so it can only read its own logs; use a server instead (%s)", cure.SeeNodes.Say())
	}
	return gpus.ReadLog(ctx, g.Node.Client, g.Node.Self.ID, id, lines)
}

// readOnly says where to steer: this machine runs participants' code, so the
// workshop takes no orders from it.
func (g *GPUOnly) readOnly(v status.View) string {
	var cores []string
	for _, n := range v.Nodes {
		if n.Part != "" && n.State == "alive" {
			cores = append(cores, n.Name)
		}
	}
	if len(cores) == 0 {
		return "This is a GPU-only machine, and no server is responding."
	}
	return "This is a GPU-only machine, so you can view the workshop here but cannot change it. To make changes, use the dashboard or command line on " + strings.Join(cores, " or ") + "."
}

// Pass refuses: a machine that runs participants' code must not see one.
func (g *GPUOnly) Pass(context.Context, string, cluster.User, status.PassKind) (status.Pass, error) {
	return status.Pass{}, cluster.Errorf(cluster.Forbidden, "%s", g.readOnly(g.View()))
}

// Do refuses: see readOnly.
func (g *GPUOnly) Do(context.Context, string, status.Action) error {
	return cluster.Errorf(cluster.Forbidden, "%s", g.readOnly(g.View()))
}
