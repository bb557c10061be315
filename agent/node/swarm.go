package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/gossip"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// Node is this node's part in the workshop: the network, who is there, how to
// ask the others, and on a core node its copy of the table.
//
//	tailnet.Network --> peer.Gate (who is it, may it, same history)
//	     |                 |-- raft stream --> consensus.Log --> state.Machine
//	     |                 |-- link: events and reports to the core nodes
//	     |                 +-- gossip, among those who hold the table
//	     +-- port 80 --> peer.Server: verbs    (and the dashboard, for people)
type Node struct {
	cfg     *config.Config
	log     *slog.Logger
	began   time.Time
	Alone   bool // there are no other nodes and never will be
	Self    cluster.Member
	Network tailnet.Network
	Reach   *Reach
	gate    *peer.Gate
	Client  *peer.Client
	Server  *peer.Server
	Lead    *peer.Leadership
	Links   *peer.Links
	Blobs   *blob.Dir
	Reports *reports.All
	Gossip  atomic.Pointer[gossip.Gossip] // nil on a node that only runs jobs, and until there is a workshop to gossip about
	Core    *Core                         // nil on a node that only runs jobs
	GPUOnly *GPUOnly                      // nil on a core node

	spare atomic.Pointer[string] // see SetSpareAddress

	Duplicates duplicates
	Key        ed25519.PrivateKey                  // of this machine; on a core node it signs sessions and sign-in links too
	Report     func() reports.Report               // what this node says of itself; set by the agent
	Last       keptFile                            // what no other node has; set by the agent
	pages      atomic.Pointer[func(jobs.Event)]    // this node's own; nil without a gateway
	Standing   atomic.Pointer[func() []jobs.Event] // what its workers' jobs have said; nil without workers
}

// keptFile returns a file from where it was kept beside the workshop.
type keptFile func(ctx context.Context, ref cluster.Ref) (io.ReadCloser, int64, error)

// New builds this node's part. Only an existing Raft log runs before Start.
func New(cfg *config.Config, network tailnet.Network, self cluster.Member) (*Node, error) {
	s := &Node{
		cfg: cfg, log: cfg.Logger.With("component", "swarm"), began: time.Now(), Alone: cfg.Dev && cfg.Joined == nil, Self: self, Network: network,
		Reach: &Reach{Net: network, Log: cfg.Logger}, Reports: reports.New(),
	}
	s.Report = func() reports.Report { return reports.Report{Member: s.Self, Disk: -1} }
	var err error
	if s.Blobs, err = blob.OpenDir(blob.DirConfig{Path: filepath.Join(cfg.StateDir, "blobs"), Transit: !cfg.Core(), Logger: cfg.Logger}); err != nil {
		return nil, err
	}
	if s.Key, err = signingKey(cfg.StateDir); err != nil {
		return nil, err
	}
	s.gate = peer.NewGate(peer.GateConfig{
		Self: self.ID, Lineage: func() cluster.Lineage { return s.Lineage() }, WhoIs: s.who, Node: s.node, Dial: s.Reach.dial,
		Later: func(from cluster.NodeID, l cluster.Lineage) { s.meetLater(from, l) }, Logger: cfg.Logger.With("component", "gate"),
	})
	s.Client = peer.NewClient(s.gate)
	s.Server = peer.NewServer(s.gate, func() cluster.NodeID { return s.leader() }, cfg.Logger)
	s.Duplicates.serve(s.Server)
	s.Reports.ServeStops(s.Server)
	s.Client.Local(s.Server, peer.Who{Node: self.ID, Name: self.Name, Core: cfg.Core(), GPU: true, Member: cfg.Core()})
	if cfg.Core() {
		if err = openCore(s); err != nil {
			return nil, err
		}
		s.Lead = peer.NewLeadership(s.Client, self.ID, s.Core.Raft.Leader, s.otherCores)
		s.Core.wire(s)
	} else {
		s.Lead = peer.NewLeadership(s.Client, self.ID, nil, s.otherCores)
		s.GPUOnly = &GPUOnly{s: s}
	}
	s.Links = peer.NewLinks(peer.LinksConfig{
		Gate: s.gate, Targets: s.targets, Report: s.Said, Local: s.showOwn, Standing: s.stand, Gateway: cfg.Has(cluster.Gateway), Logger: cfg.Logger,
	})
	return s, nil
}

// ForgetOnNetwork lets the network forget a machine that is gone, where it can.
func (s *Node) ForgetOnNetwork(id cluster.NodeID) {
	f, ok := s.Network.(tailnet.Forgetter)
	if !ok {
		return
	}
	if err := f.Forget(id); err != nil {
		s.log.Debug("could not remove a machine from the network", "node", id, "err", err)
	}
}

// Lineage is the history that this node is part of. While the log is being
// opened it is none: another node's stream that comes just then is refused, and
// tried again.
func (s *Node) Lineage() cluster.Lineage {
	switch {
	case s.Core != nil && !s.Core.opened.Load():
		return cluster.Lineage{}
	case s.Core != nil:
		return s.Core.Raft.Lineage()
	}
	return s.GPUOnly.lineage()
}

func (s *Node) meetLater(from cluster.NodeID, l cluster.Lineage) {
	if s.Core != nil {
		s.Core.Membership.Meet(from, l)
		return
	}
	s.GPUOnly.follow(l)
}

// leader is who leads, as far as this node knows.
func (s *Node) leader() cluster.NodeID {
	if s.Core != nil {
		return s.Core.Raft.Leader()
	}
	return ""
}

// otherCores are the other nodes that may hold the table, those online first.
func (s *Node) otherCores() []cluster.NodeID {
	cores, _ := s.findCores() // Callers ask again later.
	return cores
}

// findCores is otherCores with the reason why discovery failed.
func (s *Node) findCores() ([]cluster.NodeID, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	all, err := s.Reach.Peers(ctx)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(p tailnet.Peer) bool { return !slices.Contains(p.Tags, cluster.TagCore) || !p.Online })
	slices.SortFunc(all, func(a, b tailnet.Peer) int {
		return cmp.Or(cmp.Compare(s.rank(a.ID), s.rank(b.ID)), cmp.Compare(a.ID, b.ID))
	})
	out := make([]cluster.NodeID, len(all))
	for i, p := range all {
		out[i] = p.ID
	}
	return out, nil
}

// targets are the core nodes, for links.
func (s *Node) targets() []peer.Target {
	if s.Alone {
		return nil
	}
	var out []peer.Target
	for _, id := range s.otherCores() {
		out = append(out, peer.Target{Node: id, Gateway: s.hasRole(id, cluster.Gateway)})
	}
	return out
}

// Gateways are the other nodes with a gateway, except standbys that have not taken over.
func (s *Node) Gateways() []cluster.NodeID {
	return s.withoutGone(slices.DeleteFunc(s.otherCores(), func(id cluster.NodeID) bool { return !s.hasRole(id, cluster.Gateway) || s.StandingBy(id) }))
}

// AtGateway asks this node's gateway, or another one's.
func (s *Node) AtGateway(ctx context.Context, v peer.Verb, in, out any) error {
	if s.Core == nil {
		return cluster.Errorf(cluster.Forbidden, "this action is not available on a GPU-only machine; use a server instead (%s)", cure.SeeNodes.Say())
	}
	all := s.Gateways()
	if s.StandingBy(s.Self.ID) {
		all = append(slices.DeleteFunc(all, s.Gone), s.Self.ID)
	} else if s.cfg.Has(cluster.Gateway) {
		all = append([]cluster.NodeID{s.Self.ID}, all...)
	}
	err := error(cluster.Errorf(cluster.Unavailable, "no gateway is online; start a server with the gateway role"))
	for _, id := range all {
		if err = s.Client.Call(ctx, id, v, in, out); cluster.CodeOf(err) != cluster.Unavailable {
			return err
		}
	}
	return err
}

// Holders are the other nodes that keep blobs, nearest first. Among equally near ones, gateways
// come before those that are there for backups.
func (s *Node) Holders() []cluster.NodeID {
	holders, _ := s.FindHolders() // Callers treat none as unavailable.
	return holders
}

// FindHolders is Holders with the reason why discovery failed. A workshop's only storage server
// needs no discovery to know that there is no other.
func (s *Node) FindHolders() ([]cluster.NodeID, error) {
	cores, err := s.findCores()
	if err != nil {
		if s.Core != nil && !slices.ContainsFunc(s.Core.Machine.Nodes(), s.isOtherHolder) {
			return nil, nil
		}
		return nil, err
	}
	var gateways, backups []cluster.NodeID
	for _, id := range cores {
		if s.hasRole(id, cluster.Gateway) {
			gateways = append(gateways, id)
		} else if s.hasRole(id, cluster.Backup) {
			backups = append(backups, id)
		}
	}
	return s.standbysLast(s.Links.Nearest(s.withoutGone(append(gateways, backups...)))), nil
}

// HasHolders reports whether the workshop has at least n other nodes that keep blobs, online or
// not. A GPU-only machine assumes so until it has seen the list.
func (s *Node) HasHolders(n int) bool {
	if s.Core != nil {
		return len(slices.DeleteFunc(s.Core.Machine.Nodes(), func(m state.Node) bool { return !s.isOtherHolder(m) })) >= n
	}
	view, _, seen := s.GPUOnly.Last()
	for _, m := range view.Nodes { // It omits those that were removed.
		if slices.Contains(m.Roles, cluster.Gateway) || slices.Contains(m.Roles, cluster.Backup) {
			n--
		}
	}
	return n <= 0 || seen.IsZero()
}

func (s *Node) isOtherHolder(n state.Node) bool {
	return n.ID != s.Self.ID && n.Left == 0 && (n.HasRole(cluster.Gateway) || n.HasRole(cluster.Backup))
}

// Said is this node's report, for the others and for its own page.
func (s *Node) Said() []byte {
	r := s.RefreshReport()
	r.Clock = time.Now().UnixMilli()
	raw, err := []byte(nil), error(nil)
	if s.Core == nil {
		raw, err = reports.OfWorker(&r)
	} else {
		raw, err = json.Marshal(r)
	}
	if err != nil {
		s.log.Error("could not encode this machine's status report", "err", err)
		return nil
	}
	return raw
}

// RefreshReport updates this node's own entry in Reports, and returns it.
func (s *Node) RefreshReport() reports.Report {
	r := s.Report()
	s.addOffloaded(r.Space)
	s.Reports.Put(peer.Who{Node: s.Self.ID, Name: s.Self.Name, Core: s.Core != nil, GPU: true}, r, time.Now())
	return r
}

// Store is where this node reads and keeps blobs.
func (s *Node) Store() blob.Store {
	if s.Core != nil && s.Core.Mirror != nil {
		return s.Core.Mirror
	}
	return s.Blobs
}

// kept is the size of a file as a node that keeps files has it.
func (s *Node) kept(ctx context.Context, ref cluster.Ref) (int64, bool) {
	if s.cfg.Keeps() {
		if size, ok := s.Store().Has(ctx, ref); ok {
			return size, true
		}
	}
	return (&copies.Depot{Client: s.Client, Local: s.Blobs, Holders: s.Holders}).Kept(ctx, jobs.Lease{}, ref)
}

// AcceptsLateProxies reports whether every server accepts posters and proxies after their job has ended.
func (s *Node) AcceptsLateProxies() bool {
	if s.Core != nil {
		return s.Core.Machine.Level() >= state.LateProxiesLevel
	}
	view, _, _ := s.GPUOnly.Last()
	return view.Head.Level >= state.LateProxiesLevel
}

// Work is a worker's way to the leader.
func (s *Node) Work() peer.Work {
	w := peer.Work{Lead: s.Lead, Client: s.Client}
	if s.Core != nil {
		w.Local = s.Core.Scheduler
	}
	return w
}

// Start runs everything on the stack; people is what the node's address on the
// network shows to people.
func (s *Node) Start(stack *life.Stack, people http.Handler) error {
	stack.Push("peer connections", func(context.Context) error { s.Client.Close(); return nil })
	if s.Core != nil {
		if err := s.Core.start(s, stack); err != nil {
			return err
		}
		s.Core.Scheduler.HoldWhile(s.WhyQueueHeld)
	} else {
		stack.Run("guest", s.GPUOnly.run)
	}
	if !s.Alone {
		site, err := s.listen(cluster.PortSite, "network site")
		if err != nil {
			return fmt.Errorf("could not listen on the network: %w", err)
		}
		stack.Run("network site", func(ctx context.Context) error { return s.serve(ctx, site, people) })
		if s.Core != nil {
			stack.Run("gossip", s.runGossip)
		} else {
			stack.Push("goodbye", s.sayStops) // when no report comes after it
		}
	}
	stack.Run("links", s.Links.Run)
	return nil
}

// listen opens a port to the other nodes.
func (s *Node) listen(port uint16, part string) (*listener.Listener, error) {
	ln, err := s.Network.Listen(port)
	if err != nil {
		return nil, err
	}
	conf := listener.Usual()
	conf.Name, conf.Logger = part, s.cfg.Logger
	return listener.New(ln, conf), nil
}

// serve answers other nodes, and shows people what they may see.
func (s *Node) serve(ctx context.Context, ln *listener.Listener, people http.Handler) error {
	mux := http.NewServeMux()
	mux.Handle("/peer/", s.Server)
	mux.Handle("/", people)
	base, cut := context.WithCancel(context.Background())
	defer cut()
	srv := &http.Server{
		Handler: mux, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		BaseContext: func(net.Listener) context.Context { return base }, ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	served := make(chan error, 1) // one send
	go func() { served <- ln.Serve(srv) }()
	select {
	case err := <-served:
		return fmt.Errorf("the internal HTTP server failed: %w", err)
	case <-ctx.Done():
	}
	cut()
	end, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := srv.Shutdown(end)
	if errors.Is(err, context.DeadlineExceeded) {
		err = srv.Close()
	}
	<-served
	return err
}

// runGossip gossips from the moment that there is a workshop.
func (s *Node) runGossip(ctx context.Context) error {
	for s.Lineage().Cluster == "" {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(membership.LookAround):
		}
	}
	if network, ok := s.Network.(tailnet.Reconnector); ok {
		if err := network.AwaitConnection(ctx); err != nil {
			return err
		}
	}
	net := peer.Gossip{Gate: s.gate, Net: s.Network}
	g, err := gossip.New(gossip.Config{
		Network: net, Addr: s.Network.Self().Addr, Label: string(s.Lineage().Cluster), Self: s.meta(), Peers: s.Reach.addrs,
		Who: func(ctx context.Context, addr netip.Addr) (cluster.NodeID, bool) {
			who, err := s.Reach.WhoIs(ctx, netip.AddrPortFrom(addr, cluster.PortGossip).String())
			return who.Node, err == nil && who.Believed(peer.OfOthers)
		},
		Logger: s.cfg.Logger,
	})
	if err != nil {
		return err
	}
	s.Gossip.Store(g)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.keepMeta(ctx, g) })
	// A planned stop says goodbye first: nobody has to wonder what became of it.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	wg.Go(func() {
		select {
		case <-ctx.Done():
			if err := g.Leave(running); err != nil && cluster.CodeOf(err) != cluster.Unavailable {
				s.log.Debug("could not notify the other machines of this shutdown", "err", err)
			}
			stop()
		case <-running.Done():
		}
	})
	return g.Run(running)
}

// metaEvery is how often what gossip says of this node is made anew.
const metaEvery = time.Second

func (s *Node) keepMeta(ctx context.Context, g *gossip.Gossip) {
	tick := time.NewTicker(metaEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			now := s.meta()
			g.Update(func(m *gossip.Meta) { *m = now })
		}
	}
}

// meta is what gossip says of this node. What moves all the time (the applied
// index) is left to the reports.
func (s *Node) meta() gossip.Meta {
	m := gossip.Meta{Member: s.Self, Generation: s.Lineage().Generation, Started: s.began.UnixMilli()}
	for _, w := range s.Report().Workers {
		if w.Job != nil {
			m.Running++
		}
	}
	if s.Core != nil {
		m.Incarnation = s.Core.Raft.Incarnation()
		if n, ok := s.Core.Machine.Node(s.Self.ID); ok {
			m.Draining = n.Drain != nil
		}
	}
	return m
}
