package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

// verbJoin asks the leader to make the asker a member of the log.
const verbJoin peer.Verb = "join"

// Member keeps this node in the log, and while it leads, the log's members
// as they should be: who votes, which level is agreed on, whether the replicas
// are the same.
type Member struct {
	Node    func() state.Node // this node's row as it should be
	Log     *slog.Logger
	Raft    *consensus.Log
	Machine *state.Machine
	Propose peer.Proposals
	Client  *peer.Client
	Cores   func() []cluster.NodeID      // other core nodes that may be there
	Believe func(id cluster.NodeID) bool // what a node says of the table
	Refetch func(ctx context.Context) error
	Standby bool      // see config.Config.Standby
	caught  uint64    // the term in which this table was known to be whole; for run alone
	led     time.Time // when a leader was last known or asked for; for run alone

	Mu      sync.Mutex
	later   cluster.Lineage // a later generation that was met; zero = none
	looked  time.Time       // when it was looked for last; for run alone
	voters  int
	since   time.Time // when the number of voters changed last, as seen here
	Trouble string    // why it cannot be a member, for people
	leaving bool      // it has said goodbye: it does not enter itself again
	Wake    chan struct{}
}

// The pace of membership.
const (
	tendEvery   = 250 * time.Millisecond
	TendWithin  = 10 * time.Second
	rejoinEvery = 5 * time.Second
)

// Meet notes that a node of this table is of a later generation.
func (m *Member) Meet(_ cluster.NodeID, l cluster.Lineage) {
	m.Mu.Lock()
	if l.Generation.Compare(m.later.Generation) > 0 {
		m.later = l
	}
	m.Mu.Unlock()
	select {
	case m.Wake <- struct{}{}:
	default:
	}
}

// Run tends until ctx ends.
func (m *Member) Run(ctx context.Context) error {
	tick := time.NewTicker(tendEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-m.Wake:
		}
		one, cancel := context.WithTimeout(ctx, TendWithin)
		err := m.tend(one)
		cancel()
		text := ""
		if err != nil && ctx.Err() == nil {
			m.Log.Debug("could not update replication membership; will retry", "err", err)
			text = life.Sentence(err)
		}
		m.Mu.Lock()
		m.Trouble = text
		m.Mu.Unlock()
	}
}

// tend does the next thing that is to be done.
func (m *Member) tend(ctx context.Context) error {
	if err := m.follow(ctx); err != nil {
		return err
	}
	if err := m.Raft.NoteLevel(m.Machine.Level()); err != nil {
		m.Log.Warn("could not record the data format", "err", err)
	}
	if halted := m.Machine.Halted(); cluster.CodeOf(halted) == cluster.Stale && halted != nil {
		return m.Refetch(ctx)
	}
	if err := m.join(ctx); err != nil {
		return err
	}
	if m.Raft.Leads() {
		return m.lead(ctx)
	}
	return nil
}

// followEvery is how often it is looked whether a later generation is there.
const followEvery = time.Second

// follow joins a later generation that was met, once a node of this table says who
// leads it. A table is never set aside for a mere word: another's may be mistaken.
func (m *Member) follow(ctx context.Context) error {
	ours := m.Raft.Lineage()
	m.Mu.Lock()
	met := m.later.Cluster != "" && m.later.Generation.Compare(ours.Generation) > 0
	m.Mu.Unlock()
	if !met || time.Since(m.looked) < followEvery {
		return nil
	}
	m.looked = time.Now()
	for _, id := range m.Cores() {
		if !m.Believe(id) {
			continue
		}
		var hi Greeting
		one, cancel := context.WithTimeout(ctx, GreetWithin)
		err := m.Client.Call(one, id, VerbHello, struct{}{}, &hi)
		cancel()
		if err != nil || hi.Lineage.Cluster != ours.Cluster || hi.Lineage.Generation.Compare(ours.Generation) <= 0 {
			continue
		}
		var led cluster.Generation
		own := hi.SoleVoter == m.Node().ID
		if own && hi.Leader == "" { // This server led that generation before its disk was rolled back.
			led = hi.Lineage.Generation
		}
		if m.Raft.CheckHistory(led, hi.Positions...); hi.Leader == "" || own {
			continue
		}
		if err := m.Raft.Rejoin(hi.Lineage); err != nil {
			return fmt.Errorf("could not switch to the newer workshop data: %w", err)
		}
		return nil
	}
	return nil
}

// Leave keeps this node from entering itself, or lets it again.
func (m *Member) Leave(on bool) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	m.leaving = on
}

// Return undoes a leave that may have been committed. It asks the leader, because a server that has
// been removed may never hear of it, and would still take itself for a member.
func (m *Member) Return(ctx context.Context) {
	m.Leave(false)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), TendWithin)
	defer cancel()
	for !m.Raft.Leads() && m.askToJoin(ctx, m.Node()) != nil && ctx.Err() == nil {
		time.Sleep(tendEvery)
	}
}

// isMember reports whether this incarnation is in the configuration, as far
// as is known here.
func (m *Member) isMember(node state.Node) bool {
	return slices.ContainsFunc(m.Raft.Status().Servers, func(s consensus.Server) bool {
		return s.Node == node.ID && s.Incarnation == node.Incarnation
	})
}

// join enters this node where it is missing: in the log's configuration and in
// the table.
func (m *Member) join(ctx context.Context) error {
	node := m.Node()
	m.Mu.Lock()
	leaving := m.leaving
	m.Mu.Unlock()
	if leaving || m.Raft.Status().Stopped != "" {
		return nil // it holds what it holds; nothing can be added to it now
	}
	if !m.isMember(node) {
		return m.askToJoin(ctx, node)
	}
	if m.Raft.Leader() != "" || m.led.IsZero() {
		m.led = time.Now()
	} else if time.Since(m.led) >= rejoinEvery { // It may have been removed while it was offline.
		if err := m.askToJoin(ctx, node); err != nil {
			m.Log.Debug("found no leader to rejoin; will retry", "err", err)
		}
		m.led = time.Now()
	}
	if row, ok := m.Machine.Node(node.ID); ok && same(row, node) {
		return nil
	}
	if m.Raft.Leader() == "" {
		return nil
	}
	_, err := m.Propose.Propose(ctx, &state.PutNode{Node: node})
	return err
}

// same reports whether a row says what the node says of itself.
func same(row, node state.Node) bool {
	return row.Left == 0 && row.Name == node.Name && row.Version == node.Version && row.Level == node.Level && row.Incarnation == node.Incarnation &&
		row.Vote == node.Vote && row.Steady == node.Steady && bytes.Equal(row.Key, node.Key) && slices.Equal(row.Roles, node.Roles)
}

// askToJoin asks whoever leads, going from hint to hint: a node without the log
// does not know who that is.
func (m *Member) askToJoin(ctx context.Context, node state.Node) error {
	err := error(cluster.Errorf(cluster.NoLeader, "no server with the workshop data is responding"))
	queue := m.Cores()
	asked := map[cluster.NodeID]bool{}
	for len(queue) > 0 {
		to := queue[0]
		queue = queue[1:]
		if asked[to] {
			continue
		}
		asked[to] = true
		one, cancel := context.WithTimeout(ctx, GreetWithin)
		e := m.Client.Call(one, to, verbJoin, node, nil)
		cancel()
		if e == nil {
			return nil
		}
		if leader, is := peer.NotLeader(e); is {
			if leader != "" {
				queue = append([]cluster.NodeID{leader}, queue...)
			}
			e = cluster.Errorf(cluster.NoLeader, "the workshop has no leader")
		}
		err = e
	}
	return err
}

// Serve lets nodes join, and fetch the table anew.
func (m *Member) Serve(s *peer.Server) {
	peer.Handle(s, verbJoin, peer.CoreOnly, func(ctx context.Context, who peer.Who, in state.Node) (struct{}, error) {
		switch {
		case in.ID != who.Node || in.Name != who.Name || !in.Core():
			return struct{}{}, cluster.Errorf(cluster.Forbidden, "a machine cannot join on behalf of another")
		case !m.Raft.Leads():
			return struct{}{}, cluster.Errorf(cluster.NoLeader, "this server is not the leader; send the request to the leader")
		}
		if _, err := m.Propose.Propose(ctx, &state.PutNode{Node: in}); err != nil {
			return struct{}{}, err
		}
		if m.isMember(in) {
			return struct{}{}, nil
		}
		// The new member needs the forks to review its archived log.
		if err := m.Machine.RecordForks(ctx, m.Propose, m.Raft.Forks()); err != nil && !m.Raft.IsHeld() {
			return struct{}{}, err
		}
		return struct{}{}, m.Raft.Add(ctx, in.ID, in.Incarnation)
	})
}

// lead brings the members to what they should be, one step at a time.
func (m *Member) lead(ctx context.Context) error {
	s := m.Raft.Status()
	if s.Term != m.caught {
		// What the table of a new leader says may be from before it was restarted: it
		// would take a voter for an earlier incarnation of itself and remove it.
		if err := m.Raft.Barrier(ctx); err != nil {
			return err
		}
		m.caught, s = s.Term, m.Raft.Status()
	}
	m.Mu.Lock()
	if n := s.Voters(); n != m.voters || m.since.IsZero() {
		m.voters, m.since = n, time.Now()
	}
	sit := consensus.Situation{Self: m.Node().ID, Last: s.Last, Servers: s.Servers, Nodes: m.candidates(), Now: time.Now(), Since: m.since}
	m.Mu.Unlock()
	if step := consensus.Plan(sit); step.Verb != consensus.Nothing {
		m.Log.Info("changing replication membership", "verb", step.Verb, "node", m.name(step.Server.Node), "why", step.Why)
		return m.do(ctx, step)
	}
	return m.agree(ctx, s)
}

func (m *Member) do(ctx context.Context, step consensus.Step) error {
	switch step.Verb {
	case consensus.DoPromote:
		return m.Raft.Promote(ctx, step.Server)
	case consensus.DoDemote:
		return m.Raft.Demote(ctx, step.Server)
	case consensus.DoRemove:
		return m.Raft.Remove(ctx, step.Server)
	case consensus.DoTransfer:
		return m.Raft.Transfer(ctx, step.Server.Node)
	case consensus.Nothing:
	}
	return nil
}

func (m *Member) name(id cluster.NodeID) string {
	if n, ok := m.Machine.Node(id); ok {
		return n.Name
	}
	return string(id)
}

// candidates is what the plan has to know of the nodes.
func (m *Member) candidates() map[cluster.NodeID]consensus.Candidate {
	out := map[cluster.NodeID]consensus.Candidate{}
	for _, n := range m.Machine.Nodes() {
		vote := consensus.Vote(n.Vote)
		out[n.ID] = consensus.Candidate{
			Incarnation: n.Incarnation, Left: n.Left > 0, Always: vote == consensus.VoteAlways,
			Standby: n.Standby.On || m.Standby && n.ID == m.Node().ID,
			MayVote: slices.Contains(n.Roles, cluster.Queue) && (vote == consensus.VoteAlways || vote == consensus.VoteAuto && n.Steady),
		}
	}
	return out
}

// agree raises the level when everybody can follow, and has the replicas
// compared when it is time.
func (m *Member) agree(ctx context.Context, s consensus.Status) error {
	lowest := uint32(state.Level)
	for _, srv := range s.Servers {
		n, ok := m.Machine.Node(srv.Node)
		if !ok || n.Incarnation != srv.Incarnation {
			return nil // it has not said what it can
		}
		lowest = min(lowest, n.Level)
	}
	if lowest > m.Machine.Level() {
		m.Log.Info("all servers support a newer data format; upgrading", "from", m.Machine.Level(), "to", lowest)
		// Record it first, so that an older build refuses the folder even after a crash right here.
		if err := m.Raft.NoteLevel(lowest); err != nil {
			return err
		}
		if _, err := m.Propose.Propose(ctx, &state.SetLevel{Level: lowest}); err != nil {
			return err
		}
		return m.raised(ctx)
	}
	if c, due := m.Machine.Due(); due {
		_, err := m.Propose.Propose(ctx, &c)
		return err
	}
	return nil
}

// Holder reports whether a node without a vote counts as a second copy.
func (m *Member) Holder(id cluster.NodeID) bool {
	n, ok := m.Machine.Node(id)
	return ok && n.Left == 0 && slices.Contains(n.Roles, cluster.Queue)
}

// Steady is a machine that may be counted on to stay: a laptop sleeps, and a
// rented GPU machine goes away.
func Steady(cfg *config.Config) bool { return runtime.GOOS == "linux" && !cfg.Has(cluster.GPU) }

// verbImage fetches the table as it is at the leader.
const verbImage peer.Verb = "image"

// ServeImage lets a core node fetch the table.
func ServeImage(s *peer.Server, raft *consensus.Log) {
	peer.HandleStream(s, verbImage, peer.CoreOnly, func(w http.ResponseWriter, _ *http.Request, _ peer.Who) error {
		if !raft.Leads() {
			return cluster.Errorf(cluster.NoLeader, "this server is not the leader; send the request to the leader")
		}
		im, body, err := raft.Snapshot()
		if err != nil {
			return err
		}
		defer body.Close()
		return consensus.WriteImage(w, im, body)
	})
}

// FetchImage replaces this node's state by the leader's.
func (m *Member) FetchImage(ctx context.Context) error {
	leader := m.Raft.Leader()
	if leader == "" {
		// Raft is stopped here, so the leader has to be found by asking.
		for _, node := range m.Cores() {
			var g Greeting
			if m.Client.Call(ctx, node, VerbHello, struct{}{}, &g) == nil && g.Leader != "" {
				leader = g.Leader
				break
			}
		}
	}
	if leader == "" {
		return cluster.Errorf(cluster.NoLeader, "this server's workshop data is inconsistent, and there is no leader to download a fresh copy from")
	}
	body, err := m.Client.Stream(ctx, leader, verbImage)
	if err != nil {
		return err
	}
	im, err := consensus.ReadImage(body)
	if err == nil {
		err = m.Raft.Refetch(im, io.LimitReader(body, im.Size))
	}
	return errors.Join(err, body.Close())
}
