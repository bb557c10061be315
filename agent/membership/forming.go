package membership

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet/netapi"
)

// The verbs before there is a shared history.
const (
	VerbHello peer.Verb = "hello"
	verbForm  peer.Verb = "form"
)

// Greeting is what a node says of itself to whoever asks.
type Greeting struct {
	Node    cluster.NodeID  `cbor:"1,keyasint"`
	Name    string          `cbor:"2,keyasint"`
	Lineage cluster.Lineage `cbor:"3,keyasint"`
	Leader  cluster.NodeID  `cbor:"4,keyasint"`
	CanForm bool            `cbor:"5,keyasint"` // it could hold the first vote

	LastIndex uint64 `cbor:"10,keyasint,omitempty"` // of its log; 0 if that is empty
	Proof     []byte `cbor:"11,keyasint,omitempty"` // of its signing key; earlier releases send neither field

	Positions []consensus.Position `cbor:"12,keyasint,omitempty"` // in its log, then the last that each fork inherited; only for servers
	SoleVoter cluster.NodeID       `cbor:"13,keyasint,omitempty"`
}

// Forming finds the history that others hold, or begins one: join first, form
// second. The same command line does for the first day, a restart and growth.
// Two nodes that start at the same moment do not form twice: who forms has
// the word of every node that it can reach, and a node that gave its word, or
// has begun to form, gives it to nobody else.
type Forming struct {
	Self   netapi.Peer
	CanRun bool // this node may hold the first vote
	Force  bool // --form
	Log    *slog.Logger
	Raft   *consensus.Log
	Client *peer.Client
	Peers  func(ctx context.Context) ([]netapi.Peer, error)

	Machine *state.Machine // may be nil

	Proof   []byte   // see Greeting
	Restore *Restore // set before Run on a server that replaces a lost one

	mu       sync.Mutex
	began    bool // this node is forming
	promised cluster.NodeID
	until    time.Time // of the promise
	ignored  map[cluster.NodeID]bool
	waits    string // what it waits for, for people
	foreign  string // another workshop that was met, for people
}

// The pace of looking around.
const (
	GreetWithin = 2 * time.Second
	promiseFor  = 15 * time.Second
	settle      = 700 * time.Millisecond // before a node that sees nobody forms alone
	LookAround  = 500 * time.Millisecond
)

// Run returns when this node is part of a history.
func (f *Forming) Run(ctx context.Context) error {
	f.mu.Lock()
	f.began = f.Restore != nil && f.CanRun // No other server may create an empty workshop meanwhile.
	f.mu.Unlock()
	for f.Raft.Lineage().Cluster == "" {
		if err := f.look(ctx); err != nil && ctx.Err() == nil {
			f.Log.Debug("looking for the workshop", "err", err)
			f.wait(err.Error())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(LookAround + rand.N(LookAround/2)):
		}
	}
	f.Restore = nil
	f.wait("")
	return nil
}

func (f *Forming) wait(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if what != "" && what != f.waits {
		f.Log.Info("this machine has not joined the workshop yet", "waits", what)
	}
	f.waits = what
}

// WaitsFor is what people are told, "" when it waits for nothing.
func (f *Forming) WaitsFor() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cmp.Or(f.waits, f.foreign)
}

// Ignore lets forming go on without a node that is gone for good.
func (f *Forming) Ignore(id cluster.NodeID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ignored == nil {
		f.ignored = map[cluster.NodeID]bool{}
	}
	f.ignored[id] = true
}

// Ignored lists the nodes that were passed to Ignore.
func (f *Forming) Ignored() []cluster.NodeID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Keys(f.ignored))
}

// met is who answered and who did not.
type met struct {
	greetings []Greeting
	silent    []netapi.Peer
}

// greetAll asks every core machine that is not ignored.
func (f *Forming) greetAll(ctx context.Context) (met, error) {
	all, err := f.Peers(ctx)
	if err != nil {
		return met{}, err
	}
	var m met
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, p := range all {
		f.mu.Lock()
		skip := f.ignored[p.ID]
		f.mu.Unlock()
		if skip || !slices.Contains(p.Tags, cluster.TagCore) {
			continue
		}
		wg.Go(func() {
			var g Greeting
			err := error(cluster.Errorf(cluster.Unavailable, "offline"))
			if p.Online {
				one, cancel := context.WithTimeout(ctx, GreetWithin)
				err = f.Client.Call(one, p.ID, VerbHello, struct{}{}, &g)
				cancel()
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				m.silent = append(m.silent, p)
				return
			}
			m.greetings = append(m.greetings, g)
		})
	}
	wg.Wait()
	slices.SortFunc(m.greetings, func(a, b Greeting) int { return cmp.Compare(a.Node, b.Node) })
	slices.SortFunc(m.silent, func(a, b netapi.Peer) int { return cmp.Compare(a.Name, b.Name) })
	return m, nil
}

// look joins, forms, or says what it waits for.
func (f *Forming) look(ctx context.Context) error {
	m, err := f.greetAll(ctx)
	if err != nil {
		return fmt.Errorf("cannot list the machines on the network: %w", err)
	}
	if f.Restore != nil && f.CanRun {
		return f.restore(ctx, m)
	}
	lines := map[cluster.WorkshopID][]Greeting{}
	for _, g := range m.greetings {
		if g.Lineage.Cluster != "" {
			lines[g.Lineage.Cluster] = append(lines[g.Lineage.Cluster], g)
		}
	}
	switch len(lines) {
	case 0:
		return f.first(ctx, m)
	case 1:
		for _, gs := range lines {
			latest := slices.MaxFunc(gs, func(a, b Greeting) int { return a.Lineage.Generation.Compare(b.Lineage.Generation) })
			f.Log.Info("joining the workshop", "lineage", latest.Lineage, "found_at", latest.Name)
			return f.Raft.Join(latest.Lineage)
		}
	}
	var names []string
	for id, gs := range lines {
		names = append(names, fmt.Sprintf("%s is in workshop %s", gs[0].Name, id))
	}
	slices.Sort(names)
	f.wait("there are two workshops on this network (" + strings.Join(names, ", ") + "); stop the machines in the workshop you do not want to join")
	return nil
}

// first is for a network on which nobody has a history.
func (f *Forming) first(ctx context.Context, m met) error {
	if len(m.silent) > 0 && !f.Force {
		var names []string
		for _, p := range m.silent {
			names = append(names, p.Name)
		}
		format := "%s may have the workshop data but is not responding; %s"
		if len(names) > 1 {
			format = "%s may have the workshop data but are not responding; %s"
		}
		f.wait(fmt.Sprintf(format, strings.Join(names, ", "), cure.FormOrForget.Say(names[0])))
		return nil
	}
	lowest := cluster.NodeID("")
	if f.CanRun {
		lowest = f.Self.ID
	}
	name := f.Self.Name
	for _, g := range m.greetings {
		if g.CanForm && (lowest == "" || g.Node < lowest) {
			lowest, name = g.Node, g.Name
		}
	}
	switch lowest {
	case "":
		f.wait("no server with the queue role is online; start one (without --voter=never)")
		return nil
	case f.Self.ID:
		return f.form(ctx, m)
	}
	f.wait(fmt.Sprintf("%s is about to create the workshop", name))
	return nil
}

// form begins a history if everybody who can be reached agrees.
func (f *Forming) form(ctx context.Context, m met) error {
	f.mu.Lock()
	if f.promised != "" && time.Now().Before(f.until) {
		f.mu.Unlock()
		f.wait("another server is about to create the workshop")
		return nil
	}
	f.began = true
	f.mu.Unlock()
	formed := false
	defer func() {
		f.mu.Lock()
		f.began = formed
		f.mu.Unlock()
	}()
	for _, g := range m.greetings {
		one, cancel := context.WithTimeout(ctx, GreetWithin)
		err := f.Client.Call(one, g.Node, verbForm, struct{}{}, nil)
		cancel()
		if err != nil {
			f.wait(fmt.Sprintf("waiting for %s to agree that this server will create the workshop", g.Name))
			return nil
		}
	}
	if len(m.greetings) == 0 && !f.alone(ctx) {
		return nil
	}
	if err := f.Raft.Form(); err != nil {
		return err
	}
	formed = true
	return nil
}

// alone looks once more, for nodes that start at this moment. A machine that
// can have no others is not kept waiting.
func (f *Forming) alone(ctx context.Context) bool {
	if f.Self.Addr.IsLoopback() && f.Self.Addr.As4()[1] == 0 {
		return true // 127.0.0.1: a network without others
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(settle):
	}
	again, err := f.greetAll(ctx)
	return err == nil && len(again.greetings) == 0 && (len(again.silent) == 0 || f.Force)
}

func (f *Forming) positions(asker peer.Who) []consensus.Position {
	if !asker.Core {
		return nil
	}
	var h state.Histories
	if f.Machine != nil {
		h = f.Machine.Histories()
	}
	all := f.Raft.Positions()
	for _, fork := range h.With(f.Raft.Forks()).Forks {
		all = append(all, consensus.ForkPosition(f.Raft.Lineage().Cluster, fork))
	}
	return all
}

// Serve answers those who look around.
func (f *Forming) Serve(s *peer.Server) {
	peer.HandleAnyLine(s, VerbHello, peer.Workers, func(_ context.Context, who peer.Who, _ struct{}) (Greeting, error) {
		return Greeting{
			Node: f.Self.ID, Name: f.Self.Name, Lineage: f.Raft.Lineage(), Leader: f.Raft.Leader(), CanForm: f.CanRun,
			LastIndex: f.Raft.Status().Last, Proof: f.Proof, Positions: f.positions(who), SoleVoter: f.Raft.SoleVoter(),
		}, nil
	})
	peer.HandleStreamAnyLine(s, verbExport, peer.CoreOnly, func(w http.ResponseWriter, r *http.Request, _ peer.Who) error {
		return f.Raft.Export(r.Context(), w)
	})
	peer.HandleAnyLine(s, verbForm, peer.CoreOnly, func(_ context.Context, who peer.Who, _ struct{}) (struct{}, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		switch {
		case f.Raft.Lineage().Cluster != "", f.began:
			return struct{}{}, cluster.Errorf(cluster.Conflict, "server %s already has a workshop or is creating one", f.Self.Name)
		case f.promised != "" && f.promised != who.Node && time.Now().Before(f.until):
			return struct{}{}, cluster.Errorf(cluster.Conflict, "server %s has already agreed that another server will create the workshop", f.Self.Name)
		}
		f.promised, f.until = who.Node, time.Now().Add(promiseFor)
		return struct{}{}, nil
	})
}
