package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
)

// A migration reads everything first, and then runs a list of steps. It may be interrupted during
// any of them: every release then either opens the folder with all of its data or refuses it, and
// the next start plans again from what it finds.

const (
	scratchFolder   = "new-store"  // in a log folder: copies that are still being written
	retiredPrefix   = "converted-" // in a log folder: legacy segments that store.db has replaced
	snapshotsFolder = "snapshots"  // Raft's name
	unreviewedFile  = "unreviewed" // in an archived history that nobody has looked at yet
)

// voteKeys are the keys of Raft's stable store.
func voteKeys() []string { return []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} }

// contents is everything in a log except its snapshots.
type contents struct {
	votes   map[string][]byte
	entries []*raft.Log // consecutive
}

// includes reports whether c has every entry of other.
func (c contents) includes(other contents) bool {
	if len(other.entries) == 0 {
		return true
	}
	start := slices.IndexFunc(c.entries, func(l *raft.Log) bool { return l.Index == other.entries[0].Index })
	end := start + len(other.entries)
	return start >= 0 && end <= len(c.entries) && slices.EqualFunc(c.entries[start:end], other.entries, func(a, b *raft.Log) bool {
		return a.Term == b.Term && a.Type == b.Type && bytes.Equal(a.Data, b.Data)
	})
}

// laterVotes returns the votes of the log with the higher term. A server must never return to an
// earlier term: it could vote twice, and Raft would discard its new snapshots as the oldest.
func laterVotes(a, b contents) map[string][]byte {
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		switch bytes.Compare(a.votes[key], b.votes[key]) { // big-endian numbers
		case 1:
			return a.votes
		case -1:
			return b.votes
		}
	}
	return a.votes
}

// readStore reads all of a folder's store.db without changing it.
func readStore(dir string) (c contents, err error) {
	s := &store{path: filepath.Join(dir, storeFile)}
	if err := verify(s.path); err != nil {
		return c, refuseStore(dir, err)
	}
	if s.BoltStore, err = raftboltdb.New(raftboltdb.Options{Path: s.path, BoltOptions: &bbolt.Options{ReadOnly: true}}); err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, s.BoltStore.Close()) }()
	c.votes = map[string][]byte{}
	for _, key := range voteKeys() {
		value, err := s.Get([]byte(key))
		if errors.Is(err, raftboltdb.ErrKeyNotFound) {
			continue
		}
		if err != nil {
			return c, err
		}
		c.votes[key] = value
	}
	first, errFirst := s.FirstIndex()
	last, errLast := s.LastIndex()
	for i := first; i > 0 && i <= last; i++ {
		l := new(raft.Log)
		if err := s.GetLog(i, l); err != nil {
			return c, err
		}
		c.entries = append(c.entries, l)
	}
	return c, errors.Join(errFirst, errLast)
}

// writeStore replaces a folder with one that holds only a store.db, and reads it back.
func writeStore(dir string, c contents) error {
	if err := emptyFolder(dir); err != nil {
		return err
	}
	s, err := openStore(dir)
	if err != nil {
		return err
	}
	for key, value := range c.votes {
		err = errors.Join(err, s.Set([]byte(key), value))
	}
	for part := range slices.Chunk(c.entries, 256) {
		err = errors.Join(err, s.StoreLogs(part))
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	written, err := readStore(dir)
	if err == nil && !written.includes(c) {
		return fmt.Errorf("the copy in %s differs from the original", dir)
	}
	return err
}

func emptyFolder(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	return os.MkdirAll(dir, 0o700)
}

// renameDurably returns once the new name is on disk.
func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncFolder(filepath.Dir(to))
}

// migration converts one log folder: the current one or an archived one.
type migration struct {
	root string // the folder with identity.json
	dir  string
	who  identity
	log  *slog.Logger
}

type step func() error

func (m migration) path(names ...string) string {
	return filepath.Join(append([]string{m.dir}, names...)...)
}

// require returns a step that makes releases below a data format level refuse the folder.
func (m migration) require(level uint32) step {
	return func() error { return m.who.writeRequiring(m.root, level) }
}

// run locks the folder, plans and runs the steps.
func (m migration) run(plan func() ([]step, error)) (err error) {
	lock, err := LockFolder(m.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	steps, err := plan()
	if err != nil {
		return err
	}
	for _, do := range steps {
		if err := do(); err != nil {
			return fmt.Errorf("could not convert the replicated log: %w", err)
		}
	}
	return nil
}

// migrate brings a log folder to the current format. The lock is held.
func (l *Log) migrate(dir string) error {
	m := migration{root: l.cfg.Dir, dir: dir, who: *l.who.Load(), log: l.log}
	if hasLegacyLog(dir) {
		l.log.Warn("converting the replicated log from an older format", "folder", dir)
		return m.run(m.planUpgrade)
	}
	if err := m.run(m.planUpgrade); err != nil && !isFull(err) { // a full disk must not prevent a start
		return err
	}
	return nil
}

// planUpgrade plans the conversion of a legacy log to store.db.
func (m migration) planUpgrade() (steps []step, err error) {
	finish := []step{m.removeLeftovers, m.require(storeLevel)}
	if !hasLegacyLog(m.dir) {
		return finish, nil
	}
	next, err := readLegacyLog(m.dir)
	if err != nil {
		return nil, err
	}
	level := uint32(storeLevel)
	if exists(m.path(storeFile)) {
		level = mergeLevel
		if next, steps, err = m.planMerge(next); err != nil {
			return nil, err
		}
	}
	return slices.Concat(steps, []step{
		func() error { return writeStore(m.path(scratchFolder), next) },
		m.require(level),
		func() error { return renameDurably(m.path(scratchFolder, storeFile), m.path(storeFile)) },
		m.retireSegments,
		func() error { return errors.Join(os.RemoveAll(m.path(earlierVotes)), syncFolder(m.dir)) },
	}, finish), nil
}

// planMerge decides what to continue with when a folder has both a legacy log and store.db. Usually
// one includes the other. They diverge if a release that ignores store.db ran on a converted
// folder. The legacy log is then the one that users and other servers saw last, so it continues,
// and store.db is archived for Salvage.
func (m migration) planMerge(legacy contents) (next contents, steps []step, err error) {
	stored, err := readStore(m.dir)
	if err != nil {
		return next, nil, err
	}
	next = contents{votes: laterVotes(legacy, stored), entries: legacy.entries}
	steps = []step{m.require(mergeLevel)}
	switch {
	case stored.includes(legacy):
		next.entries = stored.entries
		return next, steps, nil
	case legacy.includes(stored):
		return next, steps, nil
	}

	// Both logs have used the one snapshot folder.
	files, err := raft.NewFileSnapshotStoreWithLogger(m.dir, 100, newHclog(m.log))
	if err != nil {
		return next, nil, err
	}
	snapshots, err := files.List()
	if err != nil {
		return next, nil, err
	}
	first, last := legacy.entries[0].Index, stored.entries[len(stored.entries)-1]
	if first > 1 && !slices.ContainsFunc(snapshots, func(s *raft.SnapshotMeta) bool { return s.Index+1 >= first }) {
		return next, nil, damaged(m.dir, &DamagedError{File: m.path(earlierEntries), Entry: first - 1, Why: errors.New("no snapshot includes it")})
	}
	shared := slices.DeleteFunc(snapshots, func(s *raft.SnapshotMeta) bool { return s.Index >= first || s.Index > last.Index })
	name := fmt.Sprintf("%s-%04x", last.AppendedAt.UTC().Format("20060102T150405Z"), last.Index) // the same after an interruption
	steps = append(steps, func() error { return m.archive(name, stored, shared) })
	for _, s := range shared {
		if s.Index+1 < first { // the legacy log cannot continue from it, but Raft prefers its higher term
			steps = append(steps, func() error {
				return renameDurably(m.path(snapshotsFolder, s.ID), m.path(scratchFolder, s.ID))
			})
		}
	}
	return next, steps, nil
}

// archive stores a log and its snapshots as an earlier history, and leaves an empty scratch folder.
func (m migration) archive(name string, c contents, snapshots []*raft.SnapshotMeta) error {
	scratch, to := m.path(scratchFolder), filepath.Join(m.root, asideFolder, name)
	if exists(to) {
		return emptyFolder(scratch)
	}
	if err := writeStore(scratch, c); err != nil {
		return err
	}
	for _, s := range snapshots {
		into := filepath.Join(scratch, snapshotsFolder, s.ID)
		if err := os.MkdirAll(into, 0o700); err != nil {
			return err
		}
		for _, file := range []string{"meta.json", "state.bin"} {
			raw, err := os.ReadFile(m.path(snapshotsFolder, s.ID, file))
			if err != nil {
				return err
			}
			if err := errors.Join(folder.Write(filepath.Join(into, file), raw), syncFolder(filepath.Dir(into))); err != nil {
				return err
			}
		}
	}
	err := errors.Join(m.who.write(scratch), folder.Write(filepath.Join(scratch, unreviewedFile), nil), os.MkdirAll(filepath.Dir(to), 0o700), syncFolder(m.root))
	if err != nil {
		return err
	}
	if err := renameDurably(scratch, to); err != nil {
		return err
	}
	m.log.Warn("archived data that an older release could not load from this state folder; "+cure.SeeSalvage.Say(), "aside", name)
	return emptyFolder(scratch)
}

// retireSegments moves all segments out of use at once. Deleting them one by one could be
// interrupted, and the remainder would look like a log with a gap.
func (m migration) retireSegments() error {
	if !exists(m.path(earlierEntries)) {
		return nil
	}
	return renameDurably(m.path(earlierEntries), m.path(retiredPrefix+randomName(4)))
}

// removeLeftovers deletes scratch copies and retired segments. Files that the migration did not
// read stay in their folder.
func (m migration) removeLeftovers() error {
	names, err := fs.Glob(os.DirFS(m.dir), retiredPrefix+"*")
	if err != nil {
		return err
	}
	for _, name := range names {
		all, err := segments(m.path(name))
		for _, s := range all {
			err = errors.Join(err, os.Remove(s.path))
		}
		if err != nil {
			return err
		}
		if err := os.Remove(m.path(name)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return os.RemoveAll(m.path(scratchFolder))
}

// Unreviewed reports whether a migration archived a history that Salvage has not read since.
func (l *Log) Unreviewed() bool {
	found, err := fs.Glob(os.DirFS(filepath.Join(l.cfg.Dir, asideFolder)), "*/"+unreviewedFile)
	return err == nil && len(found) > 0
}

// RevertToLegacy converts a stopped log back to the legacy format with every entry that it has now,
// so that a failed upgrade can return to a release that only reads that format.
func RevertToLegacy(dir string, logger *slog.Logger) error {
	stored, err := loadIdentity(dir)
	if err != nil {
		return err
	}
	if stored.Level >= storeLevel {
		return cluster.Errorf(cluster.Conflict, "the workshop already uses data format %d, which the previous version cannot read", stored.Level)
	}
	m := migration{root: dir, dir: filepath.Join(dir, logFolder), who: stored.identity, log: logger}
	if !exists(m.path(storeFile)) { // never converted, or already reverted
		return m.require(0)()
	}
	if err := m.run(m.planUpgrade); err != nil {
		return err
	}
	return m.run(m.planRevert)
}

// planRevert plans the conversion of store.db to a legacy log.
func (m migration) planRevert() ([]step, error) {
	c, err := readStore(m.dir)
	if err != nil {
		return nil, err
	}
	votes, err := json.Marshal(c.votes)
	if err != nil {
		return nil, err
	}
	scratch := m.path(scratchFolder)
	return []step{
		func() error {
			if err := errors.Join(emptyFolder(scratch), writeSegment(scratch, c.entries)); err != nil {
				return err
			}
			written, err := readEarlier(scratch)
			if err == nil && !(contents{entries: written}).includes(c) {
				return fmt.Errorf("the copy in %s differs from the original", scratch)
			}
			return err
		},
		func() error { return folder.Write(m.path(earlierVotes), votes) },
		func() error { return renameDurably(scratch, m.path(earlierEntries)) },
		func() error { return errors.Join(os.Remove(m.path(storeFile)), syncFolder(m.dir)) },
		m.require(0),
	}, nil
}
