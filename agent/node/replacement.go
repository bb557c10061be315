package node

import (
	"context"
	"crypto/ed25519"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// serverClaim is what a server signs to show that it holds a signing key. The network authenticates
// the ID, so no other machine can reuse the signature.
func serverClaim(id cluster.NodeID) []byte { return []byte("comfyume server 1\x00" + id) }

// Greet asks a server about its copy of the workshop data.
func (s *Node) Greet(ctx context.Context, id cluster.NodeID) (g membership.Greeting, err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.GreetWithin)
	defer cancel()
	err = s.Client.Call(ctx, id, membership.VerbHello, struct{}{}, &g)
	return g, err
}

// watchReplacements looks for servers that continued the workshop while this one was offline. They
// aren't in this server's table, so they are only believed if they hold the signing key of a server
// that is. A replacement gets that key from the backup. A standby that is newer than this server's
// own backup is believed if the restore skipped it.
func (s *Node) watchReplacements(ctx context.Context) error {
	for {
		var wg sync.WaitGroup
		for _, id := range s.otherCores() {
			if _, listed := s.Core.Machine.Node(id); !listed {
				wg.Go(func() { s.checkReplacement(ctx, id) })
			}
		}
		wg.Wait()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

func (s *Node) checkReplacement(ctx context.Context, id cluster.NodeID) {
	g, err := s.Greet(ctx, id)
	if ours := s.Lineage(); err != nil || g.Lineage.Cluster != ours.Cluster || g.Lineage.Generation.Compare(ours.Generation) <= 0 {
		return
	}
	if membership.WasSkipped(s.cfg.StateDir, id) || slices.ContainsFunc(s.Core.Machine.Nodes(), func(n state.Node) bool {
		return len(n.Key) == ed25519.PublicKeySize && ed25519.Verify(n.Key, serverClaim(id), g.Proof)
	}) {
		s.Core.replacements.Store(id, true)
		s.Core.Membership.Meet(id, g.Lineage)
	}
}
