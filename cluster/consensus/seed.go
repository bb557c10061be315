package consensus

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"github.com/ahelme/comfyume/cluster"
)

// nextGeneration returns a generation that follows another. Its number is the time where possible, so
// that the most recent of two forks wins, even if the other has been through more recoveries.
func (l *Log) nextGeneration(after cluster.Generation) cluster.Generation {
	if l.guard != nil {
		after.Number = max(after.Number, l.guard.Latest().Number)
	}
	return cluster.Generation{Number: max(after.Number+1, uint64(max(l.cfg.Now().Unix(), 0))), Mark: randomName(4)}
}

// Export writes an image of everything in this log, as WriteImage does. Unlike Snapshot, it includes
// the entries that a node without a leader has stored but not applied.
func (l *Log) Export(ctx context.Context, w io.Writer) error {
	im, m, err := l.replayAll(ctx)
	if err != nil {
		return err
	}
	var body bytes.Buffer
	if err := m.Snapshot()(&body); err != nil {
		return err
	}
	im.Size = int64(body.Len())
	return WriteImage(w, im, &body)
}

func (l *Log) replayAll(ctx context.Context) (Image, Machine, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.engine.Load()
	if e == nil || l.cfg.Fresh == nil {
		return Image{}, nil, l.stopped()
	}
	m := l.cfg.Fresh()
	if err := replay(ctx, l.logDir(), e.store, m, newHclog(l.log)); err != nil {
		return Image{}, nil, err
	}
	applied, changed := m.Applied()
	return Image{Lineage: l.Lineage(), Index: max(applied, e.raft.LastIndex()), Level: l.who.Load().Level, Made: changed}, m, m.Halted()
}

// Seed continues an image's workshop in an empty log, as the only voter of a generation that follows
// the given one. The caller must have checked that the body can be restored.
func (l *Log) Seed(im Image, body io.Reader, after cluster.Generation) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	who := *l.who.Load()
	if who.Cluster != "" {
		return cluster.Errorf(cluster.Conflict, "this server already belongs to a workshop (%s)", who.lineage())
	}
	who.Pending = pendingSeed
	if err := l.keep(who); err != nil {
		return err
	}
	inheritedTerm := im.Term
	// Terms start again, and Raft would prefer a snapshot with a higher term to every later one.
	im.Term, im.SnapshotShape = 1, int(raft.SnapshotVersionMax)
	im.Servers, im.ServersIndex = []Server{{Node: l.cfg.Node, Incarnation: who.Incarnation, Voter: true}}, 1
	var copied bytes.Buffer
	if err := l.install(im, io.TeeReader(body, &copied)); err != nil {
		return errors.Join(err, l.finishPending())
	}
	who.Cluster, who.Generation, who.Level, who.Pending = im.Lineage.Cluster, l.nextGeneration(after), im.Level, ""
	if l.cfg.Fresh != nil {
		m := l.cfg.Fresh()
		if err := m.Restore(&copied); err != nil {
			return errors.Join(err, l.finishPending())
		}
		fork := cluster.Fork{Generation: who.Generation, Parent: im.Lineage.Generation, Made: l.cfg.Now().UnixMilli(), Restore: true, Term: inheritedTerm, Terms: im.Terms}
		who.Forks = []cluster.Fork{l.withInherited(fork, m, im.Index)}
	}
	if err := l.keep(who); err != nil {
		return errors.Join(err, l.finishPending())
	}
	return l.resume()
}

// StoredWorkshop returns the workshop whose data a log's folder holds. It is "" if the log is
// unreadable, or has joined a workshop but received nothing. The folder may be in use.
func StoredWorkshop(dir string) cluster.WorkshopID {
	if stored, err := loadIdentity(dir); err == nil && stored.Level > 1 {
		return stored.Cluster
	}
	return ""
}
