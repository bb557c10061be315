package consensus

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sort"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ahelme/comfyume/cluster"
)

// Position identifies a log entry that a server or a backup holds.
type Position struct {
	Lineage cluster.Lineage `cbor:"1,keyasint" json:"lineage"`
	Index   uint64          `cbor:"2,keyasint" json:"index"`
	Term    uint64          `cbor:"3,keyasint" json:"term"` // 0 from earlier releases
	At      int64           `cbor:"4,keyasint" json:"at"`   // roughly when it was written, in milliseconds since 1970
}

// ForkPosition returns the last entry that a fork inherited.
func ForkPosition(workshop cluster.WorkshopID, f cluster.Fork) Position {
	return Position{Lineage: cluster.Lineage{Cluster: workshop, Generation: f.Parent}, Index: f.Index, Term: f.Term, At: f.At}
}

// Positions returns the last entry of each recent term in this log, newest first, or nil while Raft is stopped.
func (l *Log) Positions() []Position {
	e, p := l.engine.Load(), Position{Lineage: l.Lineage()}
	if e == nil || l.engine.Load() != e {
		return nil
	}
	_, p.At = l.cfg.Machine.Applied()
	var all []Position
	for _, last := range termsOf(e.store, e.snaps) {
		p.Index, p.Term = last.Index, last.Term
		all = append(all, p)
	}
	return all
}

// termsOf returns at least one entry.
func termsOf(store raft.LogStore, snaps raft.SnapshotStore) cluster.Terms {
	var last cluster.Entry
	last.Index, last.Term, _ = lastEntry(store, snaps) // After an error, the zero values prove nothing.
	all := cluster.Terms{last}
	for len(all) < keptRuns {
		next := sort.Search(int(last.Index), func(i int) bool { return termAt(store, uint64(i)+1) >= last.Term }) //nolint:gosec // an index fits
		last.Index = uint64(next)                                                                                 //nolint:gosec // not negative
		if last.Term = termAt(store, last.Index); last.Term == 0 || last.Term >= all[len(all)-1].Term {
			break
		}
		all = append(all, last)
	}
	return all
}

// termAt returns 0 for an entry that has been compacted.
func termAt(store raft.LogStore, index uint64) uint64 {
	var entry raft.Log
	_ = store.GetLog(index, &entry)
	return entry.Term
}

// ArchivedTerms describes the log of a history that was left behind. Salvage must have read it.
func (l *Log) ArchivedTerms(name string) (cluster.Terms, error) {
	dir := filepath.Join(l.cfg.Dir, asideFolder, filepath.Base(name))
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, newHclog(l.log))
	if err != nil {
		return nil, fmt.Errorf("could not open the snapshot folder: %w", err)
	}
	store, err := openStore(dir)
	if err != nil {
		return nil, err
	}
	terms := termsOf(store, snaps)
	return terms, store.Close()
}

// soleVoter returns the only voter, or "" if there are several or none.
func soleVoter(c raft.Configuration) raft.ServerID {
	voters := slices.DeleteFunc(slices.Clone(c.Servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	if len(voters) != 1 {
		return ""
	}
	return voters[0].ID
}

func (e *engine) soleVoter() raft.ServerID {
	return soleVoter(e.raft.GetConfiguration().Configuration())
}

// SoleVoter returns the only voter, as far as this server knows, or "".
func (l *Log) SoleVoter() (node cluster.NodeID) {
	if e := l.engine.Load(); e != nil {
		node, _ = parseServer(string(e.soleVoter()))
	}
	return node
}

// lacks reports whether an entry proves that the sole voter's disk was rolled back. It writes every entry of
// its generation. With several voters, another server's entry proves nothing, because it may be uncommitted.
func (l *Log) lacks(e *engine, p Position) bool {
	who := l.who.Load()
	if p.Lineage != who.lineage() || len(who.Runs) == 0 {
		return false
	}
	if p.Index > e.raft.LastIndex() {
		return true
	}
	if p.Index <= who.Runs[0].Index { // An earlier release, which records no runs, may have written past it.
		first, _ := e.store.FirstIndex() // After an error, 0 does no harm.
		own := termAt(e.store, max(p.Index, first))
		return own > 0 && p.Term > own
	}
	return p.Term > 0 && (p.Term > e.raft.CurrentTerm() || !who.Runs.Contains(p.Index, p.Term))
}

// checkFollower refuses to replicate to a server whose entries Raft would overwrite or mistake for its own.
func (l *Log) checkFollower(addr string, timeout time.Duration) error {
	node, _ := parseServer(addr)
	if l.cfg.Positions == nil || node == l.cfg.Node {
		return nil
	}
	e := l.engine.Load()
	if e == nil {
		return l.stopped()
	}
	if e.soleVoter() != e.id {
		return nil
	}
	ctx, cancel := context.WithTimeout(e.ctx, timeout)
	defer cancel()
	held, err := l.cfg.Positions(ctx, node)
	if len(held) > 0 && held[0].Lineage == l.Lineage() && slices.ContainsFunc(held, func(p Position) bool { return l.lacks(e, p) }) {
		go l.CheckHistory(cluster.Generation{}, held...) // It waits for Raft to stop, and Raft waits for this call.
		return cluster.Errorf(cluster.Stale, "%s has later workshop data than this server", node)
	}
	return err
}

// CheckHistory starts a new generation if this server's disk was rolled back: seen has entries that it lacks, or
// led, which may be zero, is a later generation that it led. Servers with the later entries then archive them,
// and their backups count as an abandoned history. seen must come from one server or backup target.
func (l *Log) CheckHistory(led cluster.Generation, seen ...Position) {
	e, who := l.engine.Load(), l.who.Load()
	if e == nil || len(who.Runs) == 0 || e.soleVoter() != e.id {
		return
	}
	var kept, lost []Position
	if n := len(who.Forks); n > 0 && who.Forks[n-1].Generation == who.Generation && who.Forks[n-1].Index == who.Runs[0].Index {
		kept = append(kept, Position{Term: who.Runs[0].FirstTerm}) // Every copy shares the run that began the generation.
	}
	latest := Position{Index: math.MaxUint64}
	for _, p := range seen {
		latest.At = max(latest.At, p.At)
		if l.lacks(e, p) {
			lost = append(lost, p)
		} else if p.Lineage == who.lineage() {
			kept = append(kept, p)
		}
	}
	// A generation without entries can't fork again, because both snapshots could get the same name.
	if led.Compare(who.Generation) > 0 && e.raft.LastIndex() > who.Runs[0].Index {
		lost = append(lost, latest)
	}
	if len(lost) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.engine.Load() == e {
		l.branch(e, runsSinceRollback(who.Runs, kept, lost), led)
	}
}

// CheckBackups is CheckHistory for the leader of several voters, which holds every committed entry unless a
// majority was rolled back. seen must be one target's backups, and the caller must have committed an entry since
// reading them. It fails if this server no longer leads their generation.
func (l *Log) CheckBackups(seen []Position) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.engine.Load()
	if e == nil || e.raft.State() != raft.Leader {
		return proposeError(raft.ErrNotLeader)
	}
	last, terms := e.raft.LastIndex(), termsOf(e.store, e.snaps)
	if terms[0].Index < last {
		return cluster.Errorf(cluster.Unavailable, "could not read the replicated log")
	}
	oldest := terms[len(terms)-1]
	kept, lost := []Position{{Term: oldest.Term}}, []Position(nil) // The log doesn't show where that term began.
	for _, p := range seen {
		switch {
		case p.Lineage != l.Lineage():
		case terms.Contains(p.Index, p.Term):
			kept = append(kept, p)
		case p.Index > terms[0].Index, p.Term >= oldest.Term, p.Term > 0 && p.Index >= oldest.Index:
			lost = append(lost, p)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	runs := runsSinceRollback(e.runsOf(terms), kept, lost)
	if err := l.saveRunStart(e, runs[0]); err != nil {
		l.log.Warn("could not save the workshop data's fingerprints", "err", err)
	}
	l.branch(e, runs, cluster.Generation{})
	return errBranching
}

var errBranching = cluster.Errorf(cluster.NoLeader, "this server is starting a new generation of the workshop data; try again in a moment")

// runsSinceRollback returns the runs that started after the rollback. A run that wrote any of the other copy's
// entries came before it. Among the rest, start times decide, unless the clock was clearly wrong.
func runsSinceRollback(runs cluster.Runs, kept, lost []Position) cluster.Runs {
	for i, r := range slices.Backward(runs[:len(runs)-1]) {
		wrote := func(p Position) bool { return r.FirstTerm <= p.Term && p.Term <= r.LastTerm }
		if slices.ContainsFunc(lost, wrote) {
			return runs[i+1:]
		} else if slices.ContainsFunc(kept, wrote) {
			runs = runs[i+1:]
			break
		}
	}
	earliest := slices.MinFunc(lost, func(a, b Position) int { return cmp.Compare(a.Index, b.Index) })
	if i := slices.IndexFunc(runs, func(r cluster.Run) bool { return r.Started > earliest.At }); i > 0 && runs[i].Index < earliest.Index {
		return runs[i:]
	}
	return runs
}

// branch records two forks. The first names the entries written since the disk was rolled back, which copies
// elsewhere still label with the old generation. The second starts the generation that this server leads.
// Both take the lowest possible numbers, so that a takeover still wins. The lock is held.
func (l *Log) branch(e *engine, runs cluster.Runs, after cluster.Generation) {
	if err := l.stopEngine(errBranching); err != nil {
		l.log.Warn("could not stop replication cleanly", "err", err)
	}
	who := *l.who.Load()
	runs = slices.Clone(runs)
	runs[len(runs)-1].LastTerm = e.raft.CurrentTerm()
	l.log.Warn("this server's data was rolled back; newer work will be offered under Recover missing work", "entry", runs[0].Index)
	f, err := l.loadRunStart(runs[0])
	if err != nil {
		l.log.Warn("recovery may bring back deleted items", "err", err)
	}
	f.Parent, f.Index, f.Runs, f.Made = who.Generation, runs[0].Index, runs, l.cfg.Now().UnixMilli()
	f.Generation = cluster.Generation{Number: f.Parent.Number + 1, Mark: randomName(4)}
	who.Forks = append(slices.Clone(who.Forks), f)
	next := cluster.Generation{Number: max(f.Generation.Number, after.Number) + 1, Mark: randomName(4)}
	if err := l.fork(who, f.Generation, next); err != nil {
		l.log.Error("could not start a new generation of the workshop data", "err", err)
	}
}
