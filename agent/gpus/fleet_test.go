package gpus

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/roles/gpu/transfer"
)

type nobodyOnline struct{ tailnet.Network }

func (nobodyOnline) Peers(context.Context) ([]tailnet.Peer, error) { return nil, nil }

func TestBlobAckMakesResultsWaitForASleepingServer(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	blobs, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	ref, _, err := blobs.Put(t.Context(), strings.NewReader("a result"), -1)
	if err != nil {
		t.Fatal(err)
	}
	self := cluster.Member{ID: "self", Name: "self", Roles: []cluster.Role{cluster.Gateway, cluster.GPU}}
	n := &node.Node{Self: self, Blobs: blobs, Reach: &node.Reach{Net: nobodyOnline{}, Log: log}, Links: &peer.Links{}, Core: &node.Core{Machine: state.New(log)}}
	var index uint64
	apply := func(c cluster.Command) {
		t.Helper()
		entry, err := state.Encode(c, "", "test")
		if err != nil {
			t.Fatal(err)
		}
		index++
		if _, err := state.DecodeAnswer(n.Core.Machine.Apply(index, 1000, [][]byte{entry})[0]); err != nil {
			t.Fatal(err)
		}
	}
	w := &worker{}
	f := &Fleet{node: n, cfg: &config.Config{Roles: self.Roles, BlobAck: 1}, uploads: make(chan struct{}, 1), all: []*worker{w}}
	if f.depotFor(w, blobs) != nil {
		t.Error("by default, a gateway's own copy is not enough")
	}
	f.cfg.BlobAck = 2
	depot := f.depotFor(w, blobs)
	expect := func(when string, waits bool) {
		t.Helper()
		err, shown := depot.Keep(t.Context(), jobs.Lease{Epoch: 1}, ref), ""
		for _, wrong := range f.secondCopyProblems() {
			p, _ := wrong.Problem("self", nil, time.Now())
			shown += p.What
		}
		if (err != nil) != waits || waits && cluster.CodeOf(err) != cluster.Unavailable || strings.Contains(shown, "--blob-ack=2") != waits {
			t.Errorf("%s: got %v, and the dashboard shows %q", when, err, shown)
		}
	}
	apply(&state.PutNode{Node: state.Node{Member: self}})
	expect("with one server", false)
	apply(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "mac", Name: "mac", Roles: []cluster.Role{cluster.Backup}}}})
	expect("while the Mac is asleep", true)
	apply(&state.LeaveNode{ID: "mac"})
	expect("after the Mac is removed", false)

	f.cfg.Roles = []cluster.Role{cluster.GPU}
	if limited, _ := f.depotFor(w, blobs).(transfer.LimitedDepot); limited.Depot != w.depot || w.depot.Acks != 2 || w.depot.HasHolders == nil {
		t.Error("a GPU-only machine does not wait for two copies")
	}
}
