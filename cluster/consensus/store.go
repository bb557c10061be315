package consensus

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// Names in a log's own folder.
const (
	storeFile = "store.db"
	firstFile = "raft.db" // of the first builds
)

// store keeps raft's entries, term and vote in one bolt file. Each entry carries a
// checksum (seal.go), so that damage is an error and never another history.
//
// Two other ways were built and measured. A store of our own took one flush of the
// disk for each append where bolt takes two, a millisecond that nobody feels, and
// 700 lines. raft-wal 0.4.2 takes one as well, but a process that is killed while it
// goes on to its next file leaves a log that refuses every entry from then on.
type store struct {
	*raftboltdb.BoltStore
	lock io.Closer
	path string
}

// openStore opens the store of a log's folder. A legacy log must be migrated first.
func openStore(dir string) (_ *store, err error) {
	if exists(filepath.Join(dir, firstFile)) {
		return nil, firstBuild(dir)
	}
	lock, err := LockFolder(dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, lock.Close())
		}
	}()
	s := &store{lock: lock, path: filepath.Join(dir, storeFile)}
	if err := verify(s.path); err != nil {
		return nil, refuseStore(dir, err)
	}
	if s.BoltStore, err = raftboltdb.New(raftboltdb.Options{Path: s.path, BoltOptions: &bbolt.Options{Timeout: time.Second, FreelistType: bbolt.FreelistMapType}}); err != nil {
		return nil, fmt.Errorf("could not open the replicated log: %w", err)
	}
	if err := s.stampFormat(); err != nil && !isFull(err) { // on a full disk, the next start does it
		return nil, errors.Join(fmt.Errorf("could not write to the replicated log: %w", err), s.BoltStore.Close())
	}
	return s, nil
}

// refuseStore explains an error of verify.
func refuseStore(dir string, err error) error {
	if denied, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(denied, fs.ErrPermission) {
		return fmt.Errorf("could not open the replicated log: %w", denied)
	}
	if _, corrupt := errors.AsType[*DamagedError](err); !corrupt && cluster.CodeOf(err) == cluster.Invalid {
		return err // a newer format
	}
	return damaged(dir, err)
}

// verify reads all of a store's file, if there is one, without changing it. A corrupt file that is
// opened unchecked would crash the process later, possibly during a class.
func verify(path string) (err error) {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil && info.Size() == 0 {
		if !exists(filepath.Join(filepath.Dir(path), "snapshots")) {
			return nil // Creating the store was interrupted, so it never held anything.
		}
		return &DamagedError{File: path, Why: errors.New("the file is empty")}
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped
	defer func() {
		if p := recover(); p != nil {
			err = &DamagedError{File: path, Why: fmt.Errorf("%v", p)}
		}
	}()
	readOnly := &bbolt.Options{ReadOnly: true, Timeout: time.Second}
	db, err := bbolt.Open(path, 0o600, readOnly)
	if err != nil {
		return &DamagedError{File: path, Why: err}
	}
	if err = errors.Join(db.View(checkStructure), db.Close()); err != nil {
		return &DamagedError{File: path, Why: err}
	}
	s := &store{path: path}
	if s.BoltStore, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: readOnly}); err != nil {
		return &DamagedError{File: path, Why: err}
	}
	return errors.Join(s.check(), s.BoltStore.Close())
}

// checkStructure runs bolt's consistency check, once it is known not to read outside the file.
func checkStructure(tx *bbolt.Tx) error {
	f, err := os.Open(tx.DB().Path())
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := checkPages(f, uint64(info.Size()), uint64(tx.DB().Info().PageSize), uint64(tx.ID())); err != nil { //nolint:gosec // none is negative
		return err
	}
	for problem := range tx.Check() {
		err = errors.Join(err, problem)
	}
	return err
}

// check reads the format version and every entry.
func (s *store) check() error {
	if err := s.checkFormat(); err != nil {
		return err
	}
	first, err := s.FirstIndex()
	last, err2 := s.LastIndex()
	var l raft.Log
	for i := first; i > 0 && i <= last; i++ {
		if err := s.GetLog(i, &l); err != nil {
			return &DamagedError{File: s.path, Entry: i, Why: errUnsealed}
		}
	}
	return errors.Join(err, err2)
}

// firstBuild refuses a folder rather than begin an empty history over it.
func firstBuild(dir string) error {
	return cluster.Errorf(cluster.Invalid, "%s contains a replicated log in an old format (%s) that this version cannot read; nothing was changed. Run the old version, or move the folder elsewhere so that this server rejoins the workshop.", dir, firstFile)
}

// damaged says what to do when the disk lost what this node had promised to keep.
func damaged(dir string, err error) error {
	if filepath.Base(dir) != logFolder {
		return cluster.Errorf(cluster.Internal, "%v. Only this archived copy is affected. Recover its work from a backup instead, if one is listed.", err)
	}
	return cluster.Errorf(cluster.Internal, "%v. %s", err, cure.ReplaceLog.Say(filepath.Dir(dir), filepath.Dir(filepath.Dir(dir))))
}

// IsMonotonic says that entries have no gaps: raft empties the log when a
// snapshot goes beyond it.
func (s *store) IsMonotonic() bool { return true }

// GetLog reads an entry, raft.ErrLogNotFound, or a DamagedError.
func (s *store) GetLog(index uint64, out *raft.Log) error {
	var l raft.Log
	if err := s.BoltStore.GetLog(index, &l); errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
		return err
	} else if err == nil {
		err = unseal(l.Data, out)
		if err == nil && out.Index == index {
			return nil
		}
	}
	return &DamagedError{File: s.path, Entry: index, Why: errUnsealed}
}

// StoreLog appends an entry.
func (s *store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries, all or none.
func (s *store) StoreLogs(ls []*raft.Log) error {
	all := make([]*raft.Log, len(ls))
	for i, l := range ls {
		all[i] = seal(l)
	}
	return s.BoltStore.StoreLogs(all)
}

// Close closes the files.
func (s *store) Close() error { return errors.Join(s.BoltStore.Close(), s.lock.Close()) }
