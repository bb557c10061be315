package handback

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	checkEvery   = time.Second
	copyPatience = 3 * time.Second
	stepTimeout  = 30 * time.Second
	// contactWithin is how recently a server must have answered to be given a vote.
	contactWithin = time.Second
)

// addressError says why the usual address could not be confirmed.
type addressError string

func (e addressError) Error() string {
	return fmt.Sprintf("Waiting for the usual address: %s. If you replaced the server, point your domain's DNS record at the new one.", string(e))
}

func waiting(format string, args ...any) error {
	return cluster.Errorf(cluster.Unavailable, format, args...)
}

// Run advances the pending hand-back until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(checkEvery):
		}
		s.mu.Lock()
		o := s.pending
		s.mu.Unlock()
		if o == nil {
			s.confirmed = nil
			continue
		}
		err := s.advance(ctx, o)
		s.mu.Lock()
		if s.pending == o {
			if err == nil {
				err = s.store(nil)
			}
			s.blocker = err
		}
		s.mu.Unlock()
	}
}

// advance returns what the hand-back is waiting for, or nil when it is over.
func (s *Service) advance(ctx context.Context, o *order) error {
	if o.Lineage != s.node.Lineage() {
		return nil // A later takeover needs a new decision.
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	core := s.node.Core
	caughtUp := core.CaughtUp(ctx) == nil
	voter, gateway, online := s.node.MainServer()
	if !caughtUp || !online {
		return waiting("Waiting for the main server to come back online.")
	}
	log := core.Raft.Status()
	if log.Leader == s.node.Self.ID && log.Voters() == 1 {
		return s.switchWhenReady(ctx, o, voter, gateway)
	}
	if slices.ContainsFunc(log.Servers, func(v consensus.Server) bool { return v.Voter && v.Node == s.node.Self.ID }) {
		return waiting("Switching to %s…", voter.Name)
	}
	if err := s.checkFiles(ctx, gateway); err != nil { // Some may have been saved during the switch.
		return err
	}
	return cluster.Commit(ctx, core.Propose.As(o.Actor), state.HandedBack(voter.Name))
}

// switchWhenReady gives the server its vote. From then on, no change is committed without it.
func (s *Service) switchWhenReady(ctx context.Context, o *order, voter, gateway state.Node) error {
	raft := s.node.Core.Raft
	last := raft.Status().Last
	if err := s.checkFiles(ctx, gateway); err != nil {
		return err
	}
	address := ""
	for _, report := range s.node.Reports.List() {
		if report.Member.ID == gateway.ID && report.Health.Ready {
			address = report.Door
		}
	}
	if address == "" {
		return waiting("%s isn't ready to serve the class yet. If this continues, see Needs attention.", gateway.Name)
	}
	if !o.Request.SkipAddress {
		if found, detail := s.address.Check(ctx, address); found != publicaddress.Serving {
			return addressError(detail)
		}
	}
	s.mu.Lock() // A cancellation either comes first or is refused.
	defer s.mu.Unlock()
	for _, v := range raft.Status().Servers {
		if s.pending == o && v.Node == voter.ID && v.Incarnation == voter.Incarnation && v.Index >= last && time.Since(v.Contact) < contactWithin {
			if err := raft.Promote(ctx, v); err != nil {
				return err
			}
			return waiting("Switching to %s…", voter.Name)
		}
	}
	return waiting("Copying the latest changes to %s…", voter.Name)
}

// checkFiles asks a server about every file in use that the standby has. Files that the standby
// lacks can't be handed back, so they hold nothing up.
func (s *Service) checkFiles(ctx context.Context, server state.Node) error {
	if s.confirmed == nil || s.confirmedOn != server.Incarnation {
		s.confirmed, s.confirmedOn = map[cluster.Ref]bool{}, server.Incarnation
	}
	refs := slices.DeleteFunc(s.node.StoredFiles(ctx), func(ref cluster.Ref) bool { return s.confirmed[ref] })
	lacking := copies.Lacking(ctx, s.node.Client, server.ID, refs)
	if len(lacking) > 0 { // In a busy class, the newest files are always on their way.
		select {
		case <-ctx.Done():
		case <-time.After(copyPatience):
			lacking = copies.Lacking(ctx, s.node.Client, server.ID, lacking)
		}
	}
	for _, ref := range refs {
		s.confirmed[ref] = true
	}
	for _, ref := range lacking {
		delete(s.confirmed, ref)
	}
	if len(lacking) > 0 {
		return waiting("Copying %s to %s…", english.Plural(len(lacking), "file", ""), server.Name)
	}
	return context.Cause(ctx)
}
