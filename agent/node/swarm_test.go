package node

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

type undiscoverable struct{ tailnet.Network }

func (undiscoverable) Peers(context.Context) ([]tailnet.Peer, error) { return nil, net.ErrClosed }

func TestFailedDiscoveryIsAnErrorUnlessThereIsNoOtherStorageServer(t *testing.T) {
	for role, want := range map[cluster.Role]bool{cluster.GPU: false, cluster.Queue: false, cluster.Gateway: true, cluster.Backup: true} {
		self := cluster.Member{ID: "self", Name: "self", Roles: []cluster.Role{cluster.Gateway}}
		s := &Node{Self: self, Reach: &Reach{Net: undiscoverable{}}, Core: &Core{Machine: state.New(slog.New(slog.DiscardHandler))}}
		for i, m := range []cluster.Member{self, {ID: "other", Name: "other", Roles: []cluster.Role{role}}} {
			entry, err := state.Encode(&state.PutNode{Node: state.Node{Member: m}}, "", "test")
			if err != nil {
				t.Fatal(err)
			}
			if _, err := state.DecodeAnswer(s.Core.Machine.Apply(uint64(i+1), 1000, [][]byte{entry})[0]); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := s.FindHolders(); (err != nil) != want {
			t.Errorf("beside a %s machine: got %v", role, err)
		}
	}
}

func TestGPUMachineCountsOfflineStorageServers(t *testing.T) {
	s := &Node{GPUOnly: &GPUOnly{}}
	if !s.HasHolders(2) {
		t.Error("one copy is enough before the list is known")
	}
	s.GPUOnly.seen, s.GPUOnly.view.Nodes = time.Now(), []status.Node{
		{Roles: []cluster.Role{cluster.Gateway, cluster.Backup}, State: "alive"},
		{Roles: []cluster.Role{cluster.Backup}, State: "dead"},
		{Roles: []cluster.Role{cluster.Queue, cluster.GPU}, State: "alive"},
	}
	if !s.HasHolders(2) || s.HasHolders(3) {
		t.Error("it does not count two")
	}
}
