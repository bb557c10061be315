package consensus

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
)

// Recover makes this node the only voter of a new generation, with everything
// that its log holds, and leads. What other nodes hold beyond that is lost to
// the new generation; they find out when they meet it and keep it aside (see
// Salvage). It is for a cluster whose voters are gone. A log that holds nothing takes
// back the history that it left last: whoever it left that for is not there.
func (l *Log) Recover() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Lineage().Cluster == "" || l.cfg.Fresh == nil {
		return errEmpty
	}
	if err := l.resumePending(); err != nil {
		return err
	}
	who := *l.who.Load()
	parent := who.Generation
	if left, ok := l.Left(); ok {
		who.Aside, parent = left.Name, left.Lineage.Generation
	}
	if err := l.stopEngine(cluster.Errorf(cluster.NoLeader, "this server is taking over as leader; try again in a moment")); err != nil {
		l.log.Warn("could not stop replication cleanly", "err", err)
	}
	return l.fork(who, parent, l.nextGeneration(who.Generation))
}

// fork starts Raft as the only voter of the next generation. The lock is held, and Raft is not running.
func (l *Log) fork(who identity, parent, next cluster.Generation) error {
	before := who.Generation
	who.Generation, who.Pending, who.Runs = next, pendingRecover, nil
	fork := cluster.Fork{Generation: who.Generation, Parent: parent, Made: l.cfg.Now().UnixMilli()}
	who.Forks = append(slices.Clone(who.Forks[max(0, len(who.Forks)-keptForks+1):]), fork)
	// The generation first: a node alone in its configuration but still of the
	// old generation would fork the log without anybody noticing.
	if err := l.keep(who); err != nil {
		return errors.Join(err, l.resume())
	}
	if err := l.resume(); err != nil {
		return err
	}
	l.log.Warn("this server is now the leader and has started a new generation of the workshop data", "from", before, "to", who.Generation)
	return nil
}

// resume completes any interrupted step, and starts Raft. If that fails, watchOver retries. The lock is held.
func (l *Log) resume() error {
	err := l.finishPending()
	if err == nil {
		err = l.start()
	}
	if err != nil && !l.shut {
		l.why.Store(l.noteFailure(err))
	}
	return err
}

// resumePending keeps a new step from overwriting the record of an interrupted one. The lock is held.
func (l *Log) resumePending() error {
	if l.who.Load().Pending == "" {
		return nil
	}
	return l.resume()
}

// Rejoin leaves this log's history for a later one that others hold: the log
// is moved aside, and this node is a new, empty member. Its leader has to add it.
func (l *Log) Rejoin(to cluster.Lineage) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.resumePending(); err != nil {
		return err
	}
	who := *l.who.Load()
	switch {
	case to.Cluster != who.Cluster:
		return cluster.Errorf(cluster.Conflict, "cannot switch to data from a different workshop (%s)", to)
	case to.Generation.Compare(who.Generation) <= 0:
		return nil // known already
	}
	archived := who
	if held := l.Positions(); len(held) > 0 {
		archived.Last = held[0]
	}
	if err := l.stopEngine(cluster.Errorf(cluster.NoLeader, "this server is switching to a newer generation of the workshop data; try again in a moment")); err != nil {
		l.log.Warn("could not stop replication cleanly", "err", err)
	}
	left, err := json.Marshal(archived)
	if err == nil {
		err = folder.Write(filepath.Join(l.logDir(), identityFile), left)
	}
	if err != nil {
		l.why.Store(l.noteFailure(err))
		return fmt.Errorf("could not record the archived log's identity: %w", err)
	}
	who.Generation, who.Incarnation, who.Runs = to.Generation, randomName(8), nil
	who.Pending = pendingAside
	who.Aside = fmt.Sprintf("%s-%s", l.cfg.Now().UTC().Format("20060102T150405Z"), randomName(2))
	// The new name first: a log that is suddenly empty must not carry the old one.
	if err := l.keep(who); err != nil {
		return errors.Join(err, l.resume())
	}
	return l.resume()
}

// finishPending does what the identity says is half done. Raft is not running.
func (l *Log) finishPending() error {
	who := *l.who.Load()
	switch who.Pending {
	case pendingRecover:
		if err := l.takeBack(who.Aside); err != nil {
			return err
		}
		if err := l.recoverAlone(&who); err != nil {
			return err
		}
	case pendingSeed:
		if err := os.RemoveAll(l.logDir()); err != nil {
			return fmt.Errorf("could not discard an interrupted restore: %w", err)
		}
	case pendingAside:
		if err := os.MkdirAll(filepath.Join(l.cfg.Dir, asideFolder), 0o700); err != nil {
			return fmt.Errorf("could not archive the replicated log: %w", err)
		}
		to := filepath.Join(l.cfg.Dir, asideFolder, who.Aside)
		if _, err := os.Stat(to); err != nil {
			if err := os.Rename(l.logDir(), to); err != nil {
				return fmt.Errorf("could not archive the replicated log: %w", err)
			}
			if err := syncFolder(l.cfg.Dir); err != nil {
				return err
			}
		}
		l.cfg.Machine.Reset()
		l.log.Warn("switched to a newer generation of the workshop data and archived the changes that only this server had accepted; "+cure.SeeSalvage.Say(), "generation", who.Generation, "aside", who.Aside)
	default:
		return nil
	}
	who.Pending, who.Aside = "", ""
	return l.keep(who)
}

// takeBack puts a history that was left behind in the place of a log that holds
// nothing. Without a name there is nothing to do, nor when it was done before.
func (l *Log) takeBack(name string) error {
	from := filepath.Join(l.cfg.Dir, asideFolder, name)
	if name == "" || !exists(from) {
		return nil
	}
	if err := errors.Join(os.RemoveAll(l.logDir()), os.RemoveAll(filepath.Join(from, settledFile))); err != nil {
		return fmt.Errorf("could not restore the archived log: %w", err)
	}
	if err := os.Rename(from, l.logDir()); err != nil {
		return fmt.Errorf("could not restore the archived log: %w", err)
	}
	return syncFolder(l.cfg.Dir)
}

// recoverAlone writes the configuration of this node alone behind everything
// in the log, and completes who's record of the fork. Doing it twice does no harm.
func (l *Log) recoverAlone(who *identity) error {
	p, err := l.open()
	if err != nil {
		return err
	}
	self := raft.Configuration{Servers: []raft.Server{{ID: p.conf.LocalID, Address: raft.ServerAddress(p.conf.LocalID)}}}
	m := l.cfg.Fresh()
	terms := termsOf(p.store, p.snaps)
	last, term, err := lastEntry(p.store, p.snaps)
	if err == nil {
		err = raft.RecoverCluster(p.conf, &fsm{m: m}, p.store, p.store, p.snaps, p.trans, self)
	}
	if err != nil {
		err = fmt.Errorf("could not recover from this server's replicated log: %w", err)
	} else if n := len(who.Forks) - 1; n >= 0 { // An earlier release may have begun this recovery.
		who.Forks = append(slices.Clone(who.Forks[:n]), l.withInherited(who.Forks[n], m, last))
		who.Forks[n].Term, who.Forks[n].Terms = term, terms
	}
	return errors.Join(err, p.close())
}

// keptForks limits the forks in a log's identity.
const keptForks = 6

// Forks returns the latest takeovers and restores that this server made, oldest first.
func (l *Log) Forks() []cluster.Fork {
	who := l.who.Load()
	if who.Pending != "" {
		return nil
	}
	return who.Forks
}

// withInherited completes a fork whose generation begins with m.
func (l *Log) withInherited(f cluster.Fork, m Machine, lastIndex uint64) cluster.Fork {
	applied, at := m.Applied()
	f.Index, f.At = max(applied, lastIndex), at
	if l.cfg.Fingerprints != nil {
		f.Rows = l.cfg.Fingerprints(m)
	}
	return f
}

// Aside is a history that this node left behind.
type Aside struct {
	Name    string          `json:"name"`
	Lineage cluster.Lineage `json:"lineage"`
	Left    time.Time       `json:"left"`
	// Settled is set once it has been salvaged, or was found to hold nothing new.
	Settled bool `json:"settled,omitempty"`
	// Last is its last entry, or the zero value if an earlier release archived it.
	Last Position `json:"-"`
}

const settledFile = "settled"

// Settle records that the files of an archived history no longer need to be kept for it.
func (l *Log) Settle(name string) error {
	return folder.Write(filepath.Join(l.cfg.Dir, asideFolder, filepath.Base(name), settledFile), nil)
}

// Left is the history that this log left last, if it has got nothing since: only
// then would Recover take it back.
func (l *Log) Left() (Aside, bool) {
	e, who := l.engine.Load(), l.who.Load()
	if e == nil || e.raft.LastIndex() > 0 {
		return Aside{}, false
	}
	all, err := l.Asides()
	if err != nil || len(all) == 0 || all[len(all)-1].Lineage.Cluster != who.Cluster {
		return Aside{}, false
	}
	return all[len(all)-1], true
}

// Asides lists the histories that this node left behind, oldest first.
func (l *Log) Asides() ([]Aside, error) {
	dir := filepath.Join(l.cfg.Dir, asideFolder)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("could not list archived logs: %w", err)
	}
	var out []Aside
	for _, e := range entries {
		a := Aside{Name: e.Name(), Settled: exists(filepath.Join(dir, e.Name(), settledFile))}
		raw, err := os.ReadFile(filepath.Join(dir, e.Name(), identityFile))
		var who identity
		if err == nil && json.Unmarshal(raw, &who) == nil {
			a.Lineage, a.Last = who.lineage(), who.Last
		}
		stamp, _, _ := strings.Cut(e.Name(), "-")
		if a.Left, err = time.Parse("20060102T150405Z", stamp); err == nil {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b Aside) int { return cmp.Or(a.Left.Compare(b.Left), cmp.Compare(a.Name, b.Name)) })
	return out, nil
}

// Salvage reads a history that was left behind into a fresh machine, to the
// last entry that this node had, confirmed or not. It changes none of its data.
func (l *Log) Salvage(ctx context.Context, name string) (Machine, error) {
	if l.cfg.Fresh == nil || name != filepath.Base(name) || !exists(filepath.Join(l.cfg.Dir, asideFolder, name)) {
		return nil, cluster.Errorf(cluster.NotFound, "this server has no archived log named %q: %s", name, cure.SeeSalvage.Say())
	}
	dir := filepath.Join(l.cfg.Dir, asideFolder, name)
	if hasLegacyLog(dir) {
		l.mu.Lock() // a migration writes the identity
		err := l.migrate(dir)
		l.mu.Unlock()
		if err != nil {
			return nil, err
		}
	}
	store, err := openStore(dir)
	if err != nil {
		return nil, err
	}
	m := l.cfg.Fresh()
	if err := errors.Join(replay(ctx, dir, store, m, newHclog(l.log)), store.Close()); err != nil {
		return m, err
	}
	return m, os.RemoveAll(filepath.Join(dir, unreviewedFile))
}
