package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// leaveWithin bounds how long the log's members may take to go on without a node.
const leaveWithin = 20 * time.Second

// Leave takes this node out of the workshop for good, once the others can go on without it.
// It refuses if this server has the only copy of a file.
func (s *Node) Leave(ctx context.Context, actor string) error {
	return s.LeaveAbandoning(ctx, actor, 0)
}

// LeaveAbandoning is Leave for an administrator who has agreed to give up a number of files.
func (s *Node) LeaveAbandoning(ctx context.Context, actor string, files int64) error {
	if s.Core == nil {
		s.GPUOnly.setLeaving(true)
		err := s.Work().Leave(ctx)
		// A standby was promoted before this machine had seen it among the servers.
		if cluster.CodeOf(err) == cluster.Stale && s.GPUOnly.learn(ctx, s.otherCores()) == nil {
			err = s.Work().Leave(ctx)
		}
		if err != nil {
			s.GPUOnly.setLeaving(false)
			return err
		}
		return s.sayGoodbye(ctx)
	}
	status := s.Core.Raft.Status()
	if len(status.Servers) == 0 {
		return cluster.Errorf(cluster.Conflict, "this machine has not joined the workshop yet, so it cannot leave; stop the agent instead")
	}
	if others := slices.DeleteFunc(status.Servers, func(v consensus.Server) bool { return v.Node == s.Self.ID }); len(others) == 0 {
		return cluster.Errorf(cluster.Conflict, "this server has the only copy of the workshop data; stop the agent instead, or add another server before leaving")
	}
	// The usual refusal comes before any upload is interrupted.
	if err := s.CheckOnlyCopies(ctx, s.row(), files); err != nil {
		return err
	}
	if !s.Core.leaving.CompareAndSwap(false, true) {
		return cluster.Errorf(cluster.Conflict, "this server is already leaving the workshop")
	}
	s.Blobs.Refuse(cluster.Errorf(cluster.Unavailable, "This server is leaving the workshop, so it can't store files. Try again in a minute."))
	if err := s.leaveLog(ctx, actor, files); err != nil {
		s.Blobs.Refuse(nil)
		s.Core.leaving.Store(false)
		return err
	}
	return s.sayGoodbye(ctx)
}

// leaveLog gives up this server's membership, or keeps it and fails. The server already says that it
// is leaving, so two that leave together can't both count on the other's copies.
func (s *Node) leaveLog(ctx context.Context, actor string, files int64) error {
	if err := s.Core.CaughtUp(ctx); err != nil {
		return err
	}
	if err := s.CheckOnlyCopies(ctx, s.row(), files); err != nil {
		return err
	}
	s.Core.Membership.Leave(true)
	out := s.Core.Propose.As(actor).Parting()
	err := cluster.Commit(ctx, out, &state.LeaveNode{ID: s.Self.ID})
	if cluster.CodeOf(err) == cluster.NotFound {
		// A snapshot was restored that is older than this node's row. It has a
		// seat in the log all the same, and only a row can say that it is given up.
		if err = cluster.Commit(ctx, out, &state.PutNode{Node: s.row()}); err == nil {
			err = cluster.Commit(ctx, out, &state.LeaveNode{ID: s.Self.ID})
		}
	}
	if err == nil {
		err = s.awaitRemoval(ctx)
	}
	if err == nil { // a file that was stored earlier may have been recorded meanwhile
		err = s.CheckOnlyCopies(ctx, s.row(), files)
	}
	if err != nil {
		s.Core.Membership.Return(ctx)
	}
	return err
}

// awaitRemoval waits until the other servers have taken this one out of the log.
func (s *Node) awaitRemoval(ctx context.Context) error {
	limit := time.Now().Add(leaveWithin)
	for slices.ContainsFunc(s.Core.Raft.Status().Servers, func(v consensus.Server) bool { return v.Node == s.Self.ID }) && s.stillIn() {
		if time.Now().After(limit) {
			return cluster.Errorf(cluster.Conflict, "this server cannot leave yet because there is no other up-to-date server that can vote; %s", cure.SeeLog.Say())
		}
		select {
		case <-time.After(membership.LookAround / 2):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// stillIn asks a node that leads now: one that was taken out hears no more.
func (s *Node) stillIn() bool {
	for _, id := range s.otherCores() {
		var v Shown
		if s.Client.Call(context.Background(), id, VerbView, struct{}{}, &v) != nil {
			continue
		}
		view, err := v.read()
		if err != nil || view.Head.Leader == "" {
			continue
		}
		return slices.ContainsFunc(view.Log.Servers, func(srv status.Server) bool { return srv.Node == s.Self.Name })
	}
	return true
}

func (s *Node) sayGoodbye(ctx context.Context) error {
	g := s.Gossip.Load()
	if g == nil {
		return nil
	}
	if err := g.Leave(ctx); err != nil {
		return fmt.Errorf("this machine has left the workshop but could not notify the other machines: %w", err)
	}
	return nil
}

// LeftAlone reports whether this node left its table for one that nobody leads.
func (c *Core) LeftAlone(ctx context.Context) bool {
	if _, ok := c.Raft.Left(); !ok {
		return false
	}
	for _, id := range c.Membership.Cores() {
		one, cancel := context.WithTimeout(ctx, membership.GreetWithin)
		var g membership.Greeting
		err := c.Membership.Client.Call(one, id, membership.VerbHello, struct{}{}, &g)
		cancel()
		if err == nil && g.Leader != "" && g.Lineage.Cluster == c.Raft.Lineage().Cluster {
			return false // it lets this node in
		}
	}
	return true
}
