package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/internal/offload"
	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/agent/internal/trial"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/upkeep"
	"github.com/ahelme/comfyume/roles/queue"
)

// Core is what a node that holds the table has.
type Core struct {
	Machine     *state.Machine
	Raft        *consensus.Log
	opened      atomic.Bool // raft is set: others' streams may come before that
	leaving     atomic.Bool // see LeaveAbandoning
	Propose     peer.Proposals
	Forming     *membership.Forming
	Membership  *membership.Member
	Scheduler   *queue.Scheduler
	Mirror      *copies.Mirror   // nil on a node that keeps no blobs
	Sweep       *upkeep.Sweep    // nil likewise
	Scrub       *upkeep.Scrub    // nil likewise
	Offload     *offload.Service // only its Check works on a node that keeps no blobs
	receiver    *peer.Receiver
	Arrival     atomic.Pointer[func(model string) (string, time.Time)] // see queue.Config; set by package models
	HasHubToken atomic.Pointer[func(link string) bool]                 // see dispatch.World; set by package models
	HubSite     atomic.Pointer[func(link string) hub.Site]             // likewise
	Secrets     atomic.Pointer[GatewaySecrets]                         // nil without a gateway
	Signing     ed25519.PrivateKey                                     // of sessions and sign-in links that this node gives

	OffloadEnabled func() bool            // the setting; set before Start
	bucket         atomic.Pointer[Bucket] // where files are offloaded to
	readable       atomic.Pointer[Bucket] // where they are read from
	inputs         *offload.Gate

	replacements sync.Map // the IDs that watchReplacements has verified

	catchUp struct { // see catchUpWithLease
		sync.Mutex
		last time.Time
	}
}

// GatewaySecrets is where this node's gateway keeps users' tokens.
type GatewaySecrets struct{ Of peer.Secrets }

// openCore opens the node's copy of the table.
func openCore(s *Node) error {
	c := &Core{Machine: state.New(s.cfg.Logger), Signing: s.Key}
	conf := consensus.Config{
		Dir: filepath.Join(s.cfg.StateDir, "raft"), Node: s.Self.ID, Level: state.Level, Machine: c.Machine,
		Fresh: func() consensus.Machine { return state.New(s.cfg.Logger) }, Logger: s.cfg.Logger, Profile: s.cfg.Profile, Now: s.cfg.LogClock,
		Holder: func(id cluster.NodeID) bool { return c.Membership.Holder(id) }, Preload: s.cfg.Standby(),
		Fingerprints: func(m consensus.Machine) []byte { return rows.Fingerprints(m.(*state.Machine), s.Blobs) },
		Positions: func(ctx context.Context, id cluster.NodeID) ([]consensus.Position, error) {
			g, err := s.Greet(ctx, id)
			return append(g.Positions, consensus.Position{Lineage: g.Lineage, Index: g.LastIndex}), err // Earlier releases only send the index.
		},
	}
	if !s.Alone {
		conf.Stream = func(incarnation string) (consensus.Stream, error) {
			ln, err := s.listen(cluster.PortRaft, "log")
			if err != nil {
				return nil, err
			}
			return s.gate.LogStream(ln, incarnation), nil
		}
	}
	c.Membership = &membership.Member{
		Node: func() state.Node { return s.row() }, Log: s.log, Machine: c.Machine, Client: s.Client, Cores: s.otherCores,
		Believe: func(id cluster.NodeID) bool { return s.node(id).Believed(peer.OfTheTable) }, Wake: make(chan struct{}, 1), Standby: s.cfg.Standby(),
	}
	s.Core = c // the log may open its way to the others at once, which asks the gate
	var err error
	if c.Raft, err = consensus.Open(conf); err != nil {
		return err
	}
	c.opened.Store(true)
	return nil
}

// row is this node's row in the table, as it should be.
func (s *Node) row() state.Node {
	n := state.Node{Member: s.Self, Vote: string(s.cfg.Vote), Steady: membership.Steady(s.cfg), PaidServices: s.cfg.PaidWorkers > 0}
	if s.Core != nil {
		n.Incarnation = s.Core.Raft.Incarnation()
		n.Level = trial.Limit(s.cfg.StateDir, n.Level)
		n.Key, _ = s.Core.Signing.Public().(ed25519.PublicKey)
	}
	return n
}

// wire joins the parts that need each other.
func (c *Core) wire(s *Node) {
	c.Propose = peer.Proposals{Log: c.Raft, Replica: c.Machine, Lead: s.Lead, Client: s.Client}
	c.Membership.Raft, c.Membership.Propose = c.Raft, c.Propose
	c.Membership.Refetch = c.Membership.FetchImage
	c.Forming = &membership.Forming{
		Self: s.Network.Self(), CanRun: s.cfg.Has(cluster.Queue) && s.cfg.Vote != consensus.VoteNever, Force: s.cfg.Form || s.Alone,
		Log: s.log, Raft: c.Raft, Machine: c.Machine, Client: s.Client, Peers: s.Reach.Peers, Proof: ed25519.Sign(s.Key, serverClaim(s.Self.ID)),
	}
}

func (c *Core) storageQuota(u cluster.User) (limit, models int64) {
	return c.Machine.Settings().Quota(u).Bytes, c.Machine.Catalogue().Owned(u)
}

func (c *Core) again(id jobs.ID, outs []files.NewOutput) (had map[string]files.Place) {
	c.Machine.Files(func(t *files.Table) {
		had = t.Again(id.User, id.Prompt, outs, cluster.Now().Add(-files.RepeatWindow).UnixMilli())
	})
	return had
}

func (c *Core) arrival(model string) (words string, at time.Time) {
	if f := c.Arrival.Load(); f != nil {
		return (*f)(model)
	}
	return "", at
}

// start runs the table and what belongs to it, and answers other nodes.
func (c *Core) start(s *Node, stack *life.Stack) (err error) {
	stack.Run("log", c.Raft.Run)
	offloaded := c.offloadedReader(s)
	c.inputs = &offload.Gate{Machine: c.Machine, Log: c.Raft, Local: s.Blobs, Offloaded: offloaded}
	stack.Run("offloaded inputs", c.inputs.Run)
	c.Scheduler, err = queue.New(queue.Config{
		Jobs: c.Machine, Propose: c.inputs.Excusing(c.Propose), Watch: func() queue.Watcher { return c.Machine.Watch() },
		Leads: c.Raft.Leads, Leading: c.Raft.Leading(), Rules: c.rules, Gone: s.Gone, Price: s.Price, Again: c.again, Arrival: c.arrival, Names: s.WorkerNames, Logger: s.cfg.Logger,
		Storage: c.Machine, Quota: c.storageQuota, CatchUp: c.catchUpWithLease,
	})
	if err != nil {
		return err
	}
	c.serve(s)
	stack.Run("queue", c.Scheduler.Run)
	stack.Run("catalogue", c.keepCatalogue)
	stack.Run("GPU numbers", s.keepNumbers)
	stack.Run("membership", func(ctx context.Context) error {
		if err := c.Forming.Run(ctx); err != nil || ctx.Err() != nil {
			return err
		}
		return c.Membership.Run(ctx)
	})
	if s.cfg.Keeps() {
		c.Mirror = copies.NewMirror(copies.MirrorConfig{
			Client: s.Client, Local: s.Blobs, Others: s.Holders, Last: s.Last, Offloaded: offloaded, Losses: c.Machine, CatchUp: c.catchUpWithLease, Refs: c.Machine.Refs, Watch: func() copies.Changes { return c.Machine.Watch() }, Logger: s.cfg.Logger,
		})
		c.Mirror.Serve(s.Server, c.Machine)
		stack.Run("mirror", c.Mirror.Run)
		c.startRetention(s, stack)
	}
	c.Offload = c.newOffloader(s)
	c.Offload.Serve(s.Server)
	if s.Alone {
		return nil
	}
	stack.Run("standby record", s.recordStandby)
	stack.Run("replacements", s.watchReplacements)
	c.receiver = &peer.Receiver{Replica: c.Machine, Event: s.showRemote, Report: s.Reports.Take, Logger: s.log}
	ln, err := s.listen(cluster.PortLink, "links")
	if err != nil {
		return err
	}
	gated := s.gate.Listener(ln, peer.ForLink)
	stack.Run("peer links", func(ctx context.Context) error { return closedAs(ctx, c.receiver.Serve(ctx, gated)) })
	return nil
}

func closedAs(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// serve adds the verbs of a core node.
func (c *Core) serve(s *Node) {
	c.Forming.Serve(s.Server)
	c.Membership.Serve(s.Server)
	membership.ServeImage(s.Server, c.Raft)
	peer.Handle(s.Server, verbLeaving, peer.CoreOnly, func(context.Context, peer.Who, struct{}) (bool, error) { return c.leaving.Load(), nil })
	peer.Handle(s.Server, VerbTransfer, peer.CoreOnly, func(ctx context.Context, _ peer.Who, to string) (struct{}, error) {
		if !c.Raft.Leads() {
			return struct{}{}, cluster.Errorf(cluster.NoLeader, "this server is not the leader; send the request to the leader")
		}
		return struct{}{}, c.transfer(ctx, to)
	})
	peer.Handle(s.Server, verbCheckBackups, peer.CoreOnly, c.answerBackupCheck)
	peer.Handle(s.Server, verbStartOf, peer.CoreOnly, func(_ context.Context, _ peer.Who, j jobs.Job) (int64, error) { return c.Scheduler.StartOf(j), nil })
	peer.Handle(s.Server, verbEndsOf, peer.CoreOnly, func(_ context.Context, _ peer.Who, j jobs.Job) ([]int64, error) { return c.Scheduler.EndsOf(j), nil })
	peer.ServeProposals(s.Server, c.Raft, c.Scheduler.Admit())
	peer.ServeWork(s.Server, peer.WorkConfig{
		Kept: s.kept, AdmitPaid: c.admitPaid,
		Scheduler: c.Scheduler, Table: c.Machine, Propose: c.Propose, Self: s.Self.ID, Leads: c.Raft.Leads, Client: s.Client,
		Inherited: func(j jobs.Job) bool {
			fork, _ := c.Machine.Histories().With(c.Raft.Forks()).Fork(c.Raft.Lineage().Generation)
			if len(fork.Rows) == 0 { // There was no fork, or it had too many rows to fingerprint.
				return j.Created <= fork.At
			}
			return rows.Unpack(fork.Rows)[(&rows.Work{User: j.ID.User}).JobKey(j)]
		},
		Secrets: func(ctx context.Context, id jobs.ID) (map[string]string, bool) {
			if gw := c.Secrets.Load(); gw != nil {
				return gw.Of(ctx, id)
			}
			return nil, false
		},
	})
}

// VerbTransfer asks the leader to hand over to a node, by name or id; "" leaves
// the choice to it.
const VerbTransfer peer.Verb = "transfer"

func (c *Core) transfer(ctx context.Context, to string) error {
	if to == "" {
		return c.Raft.Transfer(ctx, "")
	}
	for _, n := range c.Machine.Nodes() {
		if n.Name == to || string(n.ID) == to {
			return c.Raft.Transfer(ctx, n.ID)
		}
	}
	return cluster.Errorf(cluster.NotFound, "there is no machine %q: %s", to, cure.SeeNodes.Say())
}

// Waits is why this node is not part of the table, for people; "" when it is.
func (c *Core) Waits() string {
	if c.Raft.Lineage().Cluster == "" {
		return cmp.Or(c.Forming.WaitsFor(), "looking for the workshop")
	}
	if s := c.Raft.Status(); s.Stopped != "" {
		return s.Stopped
	}
	zone := c.Machine.TimeZone()
	c.Membership.Mu.Lock()
	defer c.Membership.Mu.Unlock()
	if left, ok := c.Raft.Left(); ok && c.Membership.Trouble != "" {
		return fmt.Sprintf("this server archived its workshop data at %s to switch to a newer copy, but cannot reach a server that has the newer copy (%s); %s", zone.Stamp(left.Left, time.DateTime), c.Membership.Trouble, cure.TakeBack.Say())
	}
	return c.Membership.Trouble
}

// rules is what the scheduler has to respect, from the table.
func (c *Core) rules() queue.Rules {
	set := c.Machine.Settings()
	r := queue.Rules{
		Models:   *c.Machine.Catalogue(),
		PaidOnly: c.Machine.PaidOnly(),
		Mode:     cmp.Or(policy.Mode(set.Mode), policy.Default),
		Paused:   policy.Pause{All: c.Raft.IsHeld(), Users: map[cluster.User]bool{}, Workers: map[cluster.WorkerID]bool{}, Inputs: c.inputs.Unreachable()},
		Draining: map[cluster.NodeID]bool{}, Kinds: map[cluster.WorkerID]string{}, Versions: map[cluster.WorkerID]string{}, Boosted: map[cluster.User]bool{},
	}
	for _, p := range set.Pauses {
		switch kind, name, _ := strings.Cut(string(p.Scope), "/"); kind {
		case string(state.PauseAll):
			r.Paused.All = true
		case "user":
			r.Paused.Users[cluster.User(name)] = true
		case "worker":
			r.Paused.Workers[cluster.WorkerID(name)] = true
		}
	}
	c.Machine.Models(func(t *models.Table) {
		for _, w := range t.Workers() {
			r.Kinds[w.ID], r.Versions[w.ID] = w.Device, w.Version
		}
	})
	if k := set.Class; k != nil {
		r.Class = policy.Class{Mode: policy.ClassMode(k.Mode), N: int(k.N), Since: k.Since, Until: k.Until, TimeZone: c.Machine.TimeZone()}
	}
	now := cluster.Now().UnixMilli()
	for _, b := range set.Boosts {
		r.Boosted[b.User] = b.Until > now
	}
	if len(set.Quotas) > 0 {
		r.Limits = func(u cluster.User) policy.Limits {
			q := set.Quota(u)
			return policy.Limits{Running: int(q.Running), Minutes: int(q.Minutes)}
		}
	}
	for _, n := range c.Machine.Nodes() {
		if n.Drain != nil || n.Left > 0 {
			r.Draining[n.ID] = true
		}
	}
	return r
}
