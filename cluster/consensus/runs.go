package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
)

const (
	runsFolder  = "runs" // the table's fingerprints at the start of each run, named by its first term
	keptRuns    = 32
	maxTermJump = 1 << 20
)

// currentTermKey is where Raft stores its term.
var currentTermKey = []byte("CurrentTerm")

// beginRun records the start of the sole voter, and raises its term by a random amount. Two starts from
// copies of one disk therefore write different terms, which tells their entries apart. Raft is not running.
func (l *Log) beginRun(p *parts) (cluster.Run, error) {
	index, term, err := lastEntry(p.store, p.snaps)
	if err != nil {
		return cluster.Run{}, err
	}
	stored, _ := p.store.GetUint64(currentTermKey) // A new store has none.
	term = max(term, stored)
	who := *l.who.Load()
	who.Runs = slices.Clone(who.Runs[max(0, len(who.Runs)-keptRuns+1):])
	if n := len(who.Runs); n > 0 {
		term = max(term, who.Runs[n-1].FirstTerm)
		who.Runs[n-1].LastTerm = term
	}
	who.Runs = slices.DeleteFunc(who.Runs, func(r cluster.Run) bool { return r.Index > index }) // Their log was lost.
	run := cluster.Run{Index: index, FirstTerm: term + 1 + rand.Uint64N(maxTermJump), Started: l.cfg.Now().UnixMilli()}
	who.Runs = append(who.Runs, run)
	// If either write fails, the previous run continues.
	if err := p.store.store.SetUint64(currentTermKey, run.FirstTerm); err != nil {
		return cluster.Run{}, err
	}
	return run, l.keep(who)
}

// skipTerms does for several voters what beginRun does for one. It is called when this server is about to win a
// pre-vote, because raising the term at start-up would depose a working leader. Raft can't set its term, so
// this server sends itself a vote request with a higher one, and then starts the election.
func (l *Log) skipTerms() {
	e := l.engine.Load()
	if e == nil || !e.raft.LastContact().IsZero() { // It has followed or voted since it started.
		return
	}
	vote := &raft.RequestVoteRequest{RPCHeader: e.header(), Term: e.raft.CurrentTerm() + 1 + rand.Uint64N(maxTermJump), LastLogTerm: math.MaxUint64}
	if e.trans.RequestVote(e.id, e.addr, vote, &raft.RequestVoteResponse{}) == nil {
		_ = e.trans.TimeoutNow(e.id, e.addr, &raft.TimeoutNowRequest{RPCHeader: e.header()}, &raft.TimeoutNowResponse{}) // Raft's own timeout follows.
	}
}

// runsOf treats each term as a run, because several voters share no record of their starts.
func (e *engine) runsOf(terms cluster.Terms) (runs cluster.Runs) {
	var before uint64
	for _, last := range slices.Backward(terms) {
		var first raft.Log
		_ = e.store.GetLog(before+1, &first) // A compacted entry counts as very old.
		runs = append(runs, cluster.Run{Index: before, FirstTerm: last.Term, LastTerm: last.Term, Started: max(0, first.AppendedAt.UnixMilli())})
		before = last.Index
	}
	return runs
}

// lastEntry returns the latest entry in the log or in a snapshot.
func lastEntry(store raft.LogStore, snaps raft.SnapshotStore) (index, term uint64, _ error) {
	snapshots, err := snaps.List()
	if len(snapshots) > 0 {
		index, term = snapshots[0].Index, snapshots[0].Term
	}
	last, lastErr := store.LastIndex()
	if err = errors.Join(err, lastErr); err != nil || last <= index {
		return index, term, err
	}
	var entry raft.Log
	err = store.GetLog(last, &entry)
	return entry.Index, entry.Term, err
}

// logPrefix hides the entries after last.
type logPrefix struct {
	raft.LogStore
	last uint64
}

func (p logPrefix) LastIndex() (uint64, error) { return p.last, nil }

func (l *Log) runFile(run cluster.Run) string {
	return filepath.Join(l.cfg.Dir, runsFolder, strconv.FormatUint(run.FirstTerm, 10)+".json")
}

// saveRunStart fingerprints the table that a run started with. If the disk was rolled back,
// that is the common ancestor of both histories.
func (l *Log) saveRunStart(e *engine, run cluster.Run) error {
	if l.cfg.Fresh == nil {
		return nil
	}
	m := l.cfg.Fresh()
	if err := replay(context.Background(), l.logDir(), logPrefix{e.store, run.Index}, m, newHclog(l.log)); err != nil {
		return err
	}
	index, term, err := lastEntry(logPrefix{e.store, run.Index}, e.snaps)
	if err != nil {
		return err
	} else if index > run.Index {
		return fmt.Errorf("a snapshot has replaced entry %d", run.Index)
	}
	raw, err := json.Marshal(l.withInherited(cluster.Fork{Term: term}, m, run.Index))
	if err != nil {
		return err
	}
	dir := filepath.Join(l.cfg.Dir, runsFolder)
	saved, _ := os.ReadDir(dir) // It may not exist yet.
	for _, entry := range saved {
		path := filepath.Join(dir, entry.Name())
		if !slices.ContainsFunc(l.who.Load().Runs, func(r cluster.Run) bool { return l.runFile(r) == path }) {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return errors.Join(err, os.MkdirAll(dir, 0o700), folder.Write(l.runFile(run), raw))
}

// loadRunStart reads what saveRunStart wrote.
func (l *Log) loadRunStart(run cluster.Run) (f cluster.Fork, _ error) {
	raw, err := os.ReadFile(l.runFile(run))
	if err == nil {
		err = json.Unmarshal(raw, &f)
	}
	if err != nil {
		return cluster.Fork{}, fmt.Errorf("could not read the fingerprints of entry %d: %w", run.Index, err)
	}
	return f, nil
}
