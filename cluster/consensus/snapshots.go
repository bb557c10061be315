package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

// checkSnapshots removes corrupt snapshots, if the others and the log still hold every entry. Raft would
// otherwise panic at the gap, or silently start from older data.
func (s *store) checkSnapshots(snaps *raft.FileSnapshotStore, log *slog.Logger) error {
	dir := filepath.Join(filepath.Dir(s.path), "snapshots")
	entries, err := os.ReadDir(dir)
	first, firstErr := s.FirstIndex()
	last, lastErr := s.LastIndex()
	if err := errors.Join(err, firstErr, lastErr); err != nil {
		return err
	}
	var usable, newest uint64
	var corrupt []string
	var why error
	for _, e := range entries {
		var term, index uint64
		if _, err := fmt.Sscanf(e.Name(), "%d-%d-", &term, &index); err != nil || strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		newest = max(newest, index)
		meta, body, err := snaps.Open(e.Name())
		if err == nil {
			err = body.Close()
		}
		if err == nil && (meta.ID != e.Name() || meta.Term != term || meta.Index != index || meta.Version != raft.SnapshotVersionMax) {
			err = errors.New("a snapshot's description doesn't match its name")
		}
		if err != nil {
			corrupt, why = append(corrupt, filepath.Join(dir, e.Name())), err
		} else {
			usable = max(usable, index)
		}
	}
	if first > usable+1 || newest > max(usable, last) {
		return &DamagedError{File: dir, Why: cmp.Or(why, errors.New("a snapshot is missing"))}
	}
	for _, path := range corrupt {
		log.Warn("removing a corrupt snapshot; no data was lost", "path", path, "err", why)
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}
