package dashboard

import (
	"context"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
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
func (v *Core) allowPack(ctx context.Context, actor string, a status.Action) error {
	var err error = cluster.Errorf(cluster.Unavailable, "cannot allow the scripts because no gateway is responding")
	for _, h := range v.Node.Reports.List() {
		if h.Described == nil || v.Now().Sub(h.At) > reports.Fresh {
			continue
		}
		if err = v.Node.Client.Call(ctx, h.Member.ID, verbPack, packAsk{a.Pack, a.Form, actor}, nil); cluster.CodeOf(err) != cluster.Unavailable {
			return err
		}
	}
	return err
}
