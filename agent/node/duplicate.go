package node

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
)

// verbDuplicate asks whether this node's identity is in use twice.
const verbDuplicate peer.Verb = "twin"

// Run is one run of a node: another run of the same machine has another mark.
type Run struct {
	Mark  string `cbor:"1,keyasint"` // random, made at its start
	Began int64  `cbor:"2,keyasint"` // milliseconds since 1970, by the node's own clock
}

// Presence is what a run leaves with the other machines, for a run of the same
// identity to find. Two runs on one network cannot speak to each other, and whoever
// carries a word between them may lie: so nobody is believed. A run proves that it
// lives by signing the other's mark with the key in the state folder, which both
// have and no third machine.
type Presence struct {
	Run
	Proofs map[string][]byte `cbor:"3,keyasint,omitempty"` // by the mark of whom they are for
}

// Duplicate is another run of the asker's identity, with its proof for the asker.
type Duplicate struct {
	Run
	Proof []byte `cbor:"3,keyasint,omitempty"`
}

// Signed is what a run signs for another one. The key signs sessions too: the
// beginning keeps the two apart.
func (r Run) Signed(whom string) []byte {
	return fmt.Appendf(nil, "comfyume run 1\x00%s\x00%d\x00%s", r.Mark, r.Began, whom)
}

// before reports which of two runs stays: the earlier one has the connections, and
// people's work.
func (r Run) before(o Run) bool {
	return r.Began < o.Began || r.Began == o.Began && r.Mark < o.Mark
}

// How often a node asks, and how long a run that does not ask any more is kept.
const (
	TwinEvery     = 5 * time.Second
	twinForget    = time.Minute
	MaxDuplicates = 4 // runs of one identity that are told of
	maxMark       = 64
)

// duplicates keeps what the runs of other machines leave here.
type duplicates struct {
	mu   sync.Mutex
	runs map[cluster.NodeID][]heardRun
}

type heardRun struct {
	Presence
	first, last time.Time // heard
}

// heard keeps a run's presence, and returns the other runs of its identity.
func (t *duplicates) heard(node cluster.NodeID, p Presence, now time.Time) (others []Duplicate) {
	if len(p.Mark) > maxMark || len(p.Proofs) > MaxDuplicates {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.runs == nil {
		t.runs = map[cluster.NodeID][]heardRun{}
	}
	me := heardRun{p, now, now}
	all := slices.DeleteFunc(t.runs[node], func(r heardRun) bool {
		if r.Mark == p.Mark {
			me.first = r.first
		}
		return r.Mark == p.Mark || now.Sub(r.last) > twinForget
	})
	for _, r := range all {
		others = append(others, Duplicate{r.Run, r.Proofs[p.Mark]})
	}
	t.runs[node] = append(all[max(0, len(all)-MaxDuplicates+1):], me)
	return others
}

// Disputed reports whether two machines speak as one node: both have spoken since
// both were there. One that was restarted says nothing more as what it was.
func (t *duplicates) Disputed(node cluster.NodeID, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.runs[node] {
		for _, o := range t.runs[node] {
			if r.Mark != o.Mark && r.last.After(o.first) && o.last.After(r.first) && now.Sub(r.last) < twinForget && now.Sub(o.last) < twinForget {
				return true
			}
		}
	}
	return false
}

// serve answers other nodes.
func (t *duplicates) serve(s *peer.Server) {
	peer.HandleAnyLine(s, verbDuplicate, peer.Workers, func(_ context.Context, who peer.Who, in Presence) ([]Duplicate, error) {
		return t.heard(who.Node, in, time.Now()), nil
	})
}

// Identity is this run, on its look-out for another one with the same key.
type Identity struct {
	Presence
	key ed25519.PrivateKey
}

// NewIdentity begins a look-out with the key of the state folder.
func NewIdentity(key ed25519.PrivateKey, began time.Time) *Identity {
	return &Identity{Presence{Run: Run{uuid.NewString(), began.UnixMilli()}}, key}
}

// Met looks at what another machine says of other runs. fresh: one of them has yet
// to get a proof that this one lives; stop: this one is the later of two.
func (i *Identity) Met(others []Duplicate) (fresh, stop bool) {
	public, _ := i.key.Public().(ed25519.PublicKey)
	for _, o := range others[:min(len(others), MaxDuplicates)] {
		if o.Mark == i.Mark || len(o.Mark) > maxMark {
			continue
		}
		if o.before(i.Run) && ed25519.Verify(public, o.Signed(i.Mark), o.Proof) {
			return false, true
		}
		if _, done := i.Proofs[o.Mark]; done || len(i.Proofs) >= MaxDuplicates {
			continue
		}
		if i.Proofs == nil {
			i.Proofs = map[string][]byte{}
		}
		i.Proofs[o.Mark], fresh = ed25519.Sign(i.key, i.Run.Signed(o.Mark)), true
	}
	return fresh, false
}

// WatchDuplicates asks the other machines whether this node is there twice. The later
// run stops.
func (s *Node) WatchDuplicates(ctx context.Context) error {
	began := time.Now()
	tick := time.NewTicker(TwinEvery)
	defer tick.Stop()
	// One look-out for each machine that is asked: what a liar makes up takes no room
	// from what others tell.
	all := map[cluster.NodeID]*Identity{}
	mine := NewIdentity(s.Key, began)
	for {
		for _, id := range s.others(ctx) {
			me := all[id]
			if me == nil {
				me = &Identity{Presence{Run: mine.Run}, mine.key}
				all[id] = me
			}
			if s.AskDuplicate(ctx, id, me) {
				return cluster.Errorf(cluster.Conflict, "this agent is stopping because another machine is already running with the same identity (%s). This happens when a state folder is copied, or a backup is restored while the original machine is still running. To join as a new machine, empty the state folder %s. To replace the other machine, stop it and start this agent again", s.Self.Name, s.cfg.StateDir)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// AskDuplicate asks one machine, and again at once when there is something to leave for
// another run.
func (s *Node) AskDuplicate(ctx context.Context, id cluster.NodeID, me *Identity) (stop bool) {
	for range 2 {
		var others []Duplicate
		one, cancel := context.WithTimeout(ctx, membership.GreetWithin)
		err := s.Client.Call(one, id, verbDuplicate, me.Presence, &others)
		cancel()
		if err != nil {
			return false
		}
		fresh, stop := me.Met(others)
		if stop || !fresh {
			return stop
		}
	}
	return false
}

// others are all other machines of the workshop that are there, whatever they do.
func (s *Node) others(ctx context.Context) (out []cluster.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	all, err := s.Reach.Peers(ctx)
	if err != nil {
		return nil // asked again soon
	}
	for _, p := range all {
		if p.Online && s.Reach.known(p.ID).Believed(peer.OfItself) {
			out = append(out, p.ID)
		}
	}
	return out
}
