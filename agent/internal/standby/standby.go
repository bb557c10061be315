// Package standby keeps a standby ready to continue the class. It opens the spare address, has the
// main server test it, and copies what the replicated data doesn't include. No failure stops the agent.
package standby

import (
	"context"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
)

// Service answers standbys on every server, and runs on a standby.
type Service struct {
	cfg     *config.Config
	node    *node.Node
	invites *invite.Desk

	mu     sync.Mutex
	report reports.Standby
}

// New registers the requests that standbys send.
func New(cfg *config.Config, n *node.Node, invites *invite.Desk) *Service {
	s := &Service{cfg: cfg, node: n, invites: invites, report: reports.Standby{Lacks: []string{notCopied}}}
	if cfg.Has(cluster.Gateway) {
		peer.Handle(n.Server, verbCheck, peer.CoreOnly, s.serveCheck)
		peer.Handle(n.Server, verbProfile, peer.CoreOnly, s.serveProfile)
		peer.HandleStream(n.Server, verbBinary, peer.CoreOnly, s.serveBinary)
	}
	return s
}

// Run works until ctx ends. gateway is the HOST:PORT of this standby's gateway.
func (s *Service) Run(ctx context.Context, gateway string) error {
	var parts sync.WaitGroup
	parts.Go(func() { s.runSpare(ctx, gateway) })
	parts.Go(func() { s.followServer(ctx) })
	parts.Wait()
	return nil
}

// Report returns nil unless this machine is a standby.
func (s *Service) Report() *reports.Standby {
	if s == nil || !s.cfg.Standby() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return new(s.report)
}

// Serving implements gateway.StandbyState.
func (s *Service) Serving() bool { return !s.node.StandingBy(s.node.Self.ID) && s.node.SpareAllowed() }

// UsualAddress implements gateway.StandbyState.
func (s *Service) UsualAddress() string { return s.node.UsualAddress() }

// mainServer returns an online gateway that isn't a standby, or "".
func (s *Service) mainServer() cluster.NodeID {
	for _, id := range s.node.Gateways() {
		if !s.node.IsStandby(id) && s.node.Here(id) {
			return id
		}
	}
	return ""
}

// pause reports whether ctx outlasted d.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
