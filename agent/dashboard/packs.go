package dashboard

import (
	"context"
	"path"
	"slices"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
)

// DescribedBy reads it.
func DescribedBy(g *gateway.Gateway) *reports.Described {
	out := &reports.Described{}
	for _, p := range g.Packs() {
		row := status.Pack{Name: p.Name, Given: p.Allowed != "", Since: p.Changed}
		for _, f := range p.Forms {
			row.Forms = append(row.Forms, status.PackForm{Form: f.Files, Given: f.Files == p.Allowed, Workers: f.Workers, Files: f.Count, Bytes: f.Bytes})
		}
		out.Packs = append(out.Packs, row)
	}
	for _, u := range g.Unfit() {
		out.Unfit = append(out.Unfit, reports.Unfitting{Worker: u.Worker, Why: cluster.Plain(u.Why, 300)})
	}
	return out
}

// withGPUIDs replaces the IDs of node pack environments, which no command accepts, with those of the
// GPUs on which the environments run.
func withGPUIDs(packs []status.Pack, gpus []status.Worker) []status.Pack {
	packs = slices.Clone(packs) // The report is shared with other readers.
	for i := range packs {
		forms := slices.Clone(packs[i].Forms)
		for j, form := range forms {
			ids := []cluster.WorkerID{}
			for _, id := range form.Workers {
				if models.EnvironmentOf(id) < 0 {
					ids = append(ids, id)
					continue
				}
				for _, gpu := range gpus {
					if path.Dir(string(gpu.ID)) == path.Dir(string(id)) {
						ids = append(ids, gpu.ID)
					}
				}
			}
			slices.Sort(ids)
			forms[j].Workers = slices.Compact(ids)
		}
		packs[i].Forms = forms
	}
	return packs
}

// verbPack asks a gateway to keep a form of a pack and to allow it.
const verbPack peer.Verb = "packs/allow"

// packAsk says which.
type packAsk struct {
	Pack  string `cbor:"1,keyasint"`
	Form  string `cbor:"2,keyasint"` // see ui.Action
	Actor string `cbor:"3,keyasint"`
}

// ServePacks answers other core nodes.
func ServePacks(s *peer.Server, here func() *gateway.Gateway) {
	peer.Handle(s, verbPack, peer.CoreOnly, func(ctx context.Context, _ peer.Who, in packAsk) (struct{}, error) {
		g := here()
		if g == nil {
			return struct{}{}, life.ErrOpening
		}
		return struct{}{}, g.AllowPack(cluster.ActedBy(ctx, in.Actor), in.Pack, in.Form)
	})
}

// allowPack has a gateway do it: only they read the files.
func (v *Core) allowPack(ctx context.Context, a allowRequest) error {
	var err error = cluster.Errorf(cluster.Unavailable, "cannot allow the scripts because no gateway is responding")
	for _, h := range v.Node.Reports.List() {
		if h.Described == nil || v.Now().Sub(h.At) > reports.Fresh {
			continue
		}
		if err = v.Node.Client.Call(ctx, h.Member.ID, verbPack, packAsk{a.Pack, a.Form, cluster.Actor(ctx)}, nil); cluster.CodeOf(err) != cluster.Unavailable {
			return err
		}
	}
	return err
}
