package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

type leaveRequest struct {
	AbandonFiles string `query:"abandon_files"` // confirms how many files may be lost with the machine
}

type nodeRequest struct {
	Node string `query:"node"`
}

type forgetRequest struct {
	nodeRequest
	leaveRequest
}

// forget permanently removes a node. If the cluster has not formed yet, it forms without that node.
func (a *API) forget(ctx context.Context, in forgetRequest) error {
	word := in.Node
	c, err := a.core()
	if err != nil {
		return err
	}
	if c.Raft.Lineage().Cluster != "" {
		files, err := in.abandonedFiles()
		if err != nil {
			return err
		}
		return a.do(ctx, status.Action{Verb: status.ForgetNode, Node: word, N: files})
	}
	peers, err := a.node.Reach.Peers(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(peers, func(p tailnet.Peer) bool { return p.Name == word || string(p.ID) == word })
	if i < 0 {
		return cluster.Errorf(cluster.NotFound, "there is no machine %q on the network", word)
	}
	c.Forming.Ignore(peers[i].ID)
	return nil
}

// abandonedFiles reads how many files may be lost with a departing server.
func (in leaveRequest) abandonedFiles() (int64, error) {
	files, err := strconv.ParseInt(cmp.Or(in.AbandonFiles, "0"), 10, 64)
	if err != nil || files < 0 {
		return 0, cluster.Errorf(cluster.Invalid, "the number of files to abandon must be a whole number, 0 or more")
	}
	return files, nil
}

// onlyCopies answers with the files that removing the machine with an ID would lose.
func (a *API) onlyCopies(ctx context.Context, in nodeRequest) (node.OnlyCopies, error) {
	c, err := a.core()
	if err != nil {
		return node.OnlyCopies{}, err
	}
	server, _ := c.Machine.Node(cluster.NodeID(in.Node)) // an unknown one has none
	return a.node.OnlyCopies(ctx, server)
}

// leave takes this node out of the workshop for good and ends it: its workers
// get nothing new, its vote is taken, the others are told.
func (a *API) leave(ctx context.Context, in leaveRequest) error {
	files, err := in.abandonedFiles()
	if err == nil {
		err = a.node.LeaveAbandoning(ctx, cluster.Actor(ctx), files)
	}
	if err == nil {
		a.Left() // The site finishes its requests before it stops.
	}
	return err
}

type transferRequest struct {
	To string `query:"to"` // a voting server; any by default
}

// handOver asks the leader to hand over; this node need not be it.
func (a *API) handOver(ctx context.Context, in transferRequest) error {
	c := a.node.Core
	if c == nil {
		return cluster.Errorf(cluster.Forbidden, "this is a GPU-only machine; run this command on a server")
	}
	s := c.Raft.Status()
	otherVoter := func(v consensus.Server) bool { return v.Voter && v.Node != s.Leader }
	if in.To == "" && s.Leader != "" && !slices.ContainsFunc(s.Servers, otherVoter) { // It would be retried forever.
		return cluster.Errorf(cluster.Conflict, "%s is the only voting server, so leadership cannot be transferred; %s", a.nameOf(s.Leader), cure.SeeLog.Say())
	}
	return a.node.Lead.Do(ctx, func(ctx context.Context, leader cluster.NodeID, _ bool) error {
		return a.node.Client.Call(ctx, leader, node.VerbTransfer, in.To, nil)
	})
}

// Forecast says what taking the table over here would mean.
type Forecast struct {
	Verb    string `json:"verb"` // promote or recover
	Allowed bool   `json:"allowed"`
	Text    string `json:"text"` // what may be lost, or why it is not allowed
	// Risks says what may be lost, for the instructor.
	Risks []string `json:"risks,omitempty"`
	// Unconfirmed is why this server can't tell whether the usual address is still serving the workshop.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	// NewerBackup says how much newer the backups are than this server's data, or that they couldn't be read.
	NewerBackup string `json:"newer_backup,omitempty"`
}

type takeRequest struct {
	Verb  string `query:"verb"`  // promote or recover
	Force bool   `query:"force"` // even if another voting server can be reached
}

func (a *API) forecast(ctx context.Context, in takeRequest) (Forecast, error) {
	c, err := a.core()
	if err != nil {
		return Forecast{}, err
	}
	return a.Foresee(context.WithValue(ctx, forceKey{}, in.Force), c, in.Verb), nil
}

// Foresee works out what raft promote (on a stand-by) or raft recover (on a
// voter) would do here.
func (a *API) Foresee(ctx context.Context, c *node.Core, verb string) Forecast {
	f := Forecast{Verb: verb}
	if c.Raft.Leader() == "" {
		f.NewerBackup = a.newerBackup(ctx)
	}
	s := c.Raft.Status()
	me := slices.IndexFunc(s.Servers, func(v consensus.Server) bool { return v.Node == a.node.Self.ID })
	var voters, others []string
	for _, v := range s.Servers {
		name := a.nameOf(v.Node)
		switch {
		case v.Node == a.node.Self.ID:
		case v.Voter:
			voters = append(voters, name)
		default:
			others = append(others, name)
		}
	}
	switch {
	case s.Stopped != "":
		f.Text = "Replication has stopped on this server: " + s.Stopped
	case me < 0 && verb == "recover" && a.cfg.Has(cluster.Queue) && c.LeftAlone(ctx):
		left, _ := c.Raft.Left()
		f.Allowed = true
		f.Text = fmt.Sprintf("This server will become the leader again, using its copy of the workshop data from %s. Later changes accepted by other servers will not be included. All other machines will rejoin automatically.", c.Machine.TimeZone().Stamp(left.Left, time.DateTime))
		return f
	case me < 0:
		f.Text = "This machine has no copy of the workshop data: " + a.node.Core.Waits()
	case !a.cfg.Has(cluster.Queue):
		f.Text = "This machine cannot become the leader because it does not have the queue role. Run this on a server that does, or add queue to this machine's --roles and restart it."
	case s.Leader != "":
		f.Text = fmt.Sprintf("%s is the leader and replication is working, so no recovery is needed. %s.", a.nameOf(s.Leader), cure.Transfer.Say())
	case verb == "promote" && s.Servers[me].Voter:
		f.Text = "This is already a voting server. " + cure.Recover.Say()
	case verb == "recover" && !s.Servers[me].Voter:
		f.Text = "This is a standby server, so it has no vote. " + cure.PromoteThis.Say()
	default:
		f.Allowed = true
		if alive := a.answeringVoters(ctx, s); len(alive) > 0 {
			f.Text = fmt.Sprintf("%s can still be reached. Taking over now would create two conflicting copies of the workshop data. The other server's copy would stay on its disk but no longer be used. ", strings.Join(alive, " and "))
			if f.Allowed = a.forced(ctx); !f.Allowed {
				f.Text += "Stop the other server first, or use --force."
			}
		}
	}
	if f.Allowed {
		f.Text += fmt.Sprintf("This server has the workshop data up to log entry %d, including every change confirmed on two machines. Later changes accepted by %s may be missing. They remain on that machine's disk, and you can restore them with %s when it is back online. %s", s.Last, orNobody(voters), cure.Salvage.Say(), rejoins(others))
		f.Text = strings.TrimSpace(f.Text + " " + f.NewerBackup)
	}
	return f
}

func orNobody(names []string) string {
	if len(names) == 0 {
		return "another voting server"
	}
	return strings.Join(names, " and ")
}

func rejoins(names []string) string {
	if len(names) == 0 {
		return "All other machines will rejoin automatically."
	}
	return strings.Join(names, " and ") + " will rejoin automatically, as will any machine that comes back online."
}

type forceKey struct{}

func (a *API) forced(ctx context.Context) bool { on, _ := ctx.Value(forceKey{}).(bool); return on }

func (a *API) nameOf(id cluster.NodeID) string {
	if n, ok := a.node.Core.Machine.Node(id); ok {
		return n.Name
	}
	return string(id)
}

// answeringVoters are the other voters that still answer, unless they have lost their data.
func (a *API) answeringVoters(ctx context.Context, s consensus.Status) (names []string) {
	for _, v := range s.Servers {
		if !v.Voter || v.Node == a.node.Self.ID {
			continue
		}
		one, cancel := context.WithTimeout(ctx, membership.GreetWithin)
		var g membership.Greeting
		err := a.node.Client.Call(one, v.Node, membership.VerbHello, struct{}{}, &g)
		cancel()
		if err == nil && g.Lineage.Cluster == s.Lineage.Cluster && (g.Leader != "" || !a.replaced(v)) {
			names = append(names, a.nameOf(v.Node))
		}
	}
	return names
}

// replaced reports whether a voter's machine now has a different log, which has no vote.
func (a *API) replaced(v consensus.Server) bool {
	members := a.node.Gossip.Load()
	if members == nil {
		return false
	}
	m, known := members.State(v.Node)
	return known && m.State.Here() && m.Incarnation != v.Incarnation
}

// take makes this node lead a new generation.
func (a *API) take(ctx context.Context, in takeRequest) (Forecast, error) {
	a.taking.Lock()
	defer a.taking.Unlock()
	f, err := a.forecast(ctx, in)
	if err != nil {
		return f, err
	}
	return a.lead(ctx, f)
}

// lead starts a new generation, if the forecast allows it.
func (a *API) lead(ctx context.Context, f Forecast) (Forecast, error) {
	if ctx.Err() != nil { // The other servers only seemed silent.
		return f, context.Cause(ctx)
	}
	if !f.Allowed {
		return f, cluster.Errorf(cluster.Conflict, "%s", f.Text)
	}
	c := a.node.Core
	if err := c.Raft.Recover(); err != nil {
		return f, err
	}
	limit := time.Now().Add(10 * time.Second)
	for !c.Raft.Leads() && time.Now().Before(limit) && ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
	}
	if !c.Raft.Leads() {
		return f, cluster.Errorf(cluster.Unavailable, "recovery has started, but this server is not the leader yet; %s", cure.SeeLogSoon.Say())
	}
	if err := a.propose(ctx, state.TookOver(a.node.Self.Name)); err != nil {
		a.cfg.Logger.Warn("could not record the takeover in the activity log", "err", err)
	}
	f.Text = fmt.Sprintf("%s is now the leader (generation %s).", a.node.Self.Name, c.Raft.Lineage().Generation)
	return f, nil
}
