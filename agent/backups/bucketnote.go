package backups

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/backup"
)

const (
	bucketNoteFile = "offloaded.json"
	maxBucketNote  = 64 << 20 // bytes
)

// bucketNote lists the files that this server depends on its buckets for. It is kept in the state
// folder, so that new settings can be checked while the agent is stopped.
type bucketNote struct {
	Schema   int                   `json:"schema_version"`
	Settings string                `json:"settings"` // see targetsDigest
	Buckets  map[string]string     `json:"buckets"`  // last known address by identity
	Files    map[cluster.Ref]int64 `json:"files"`    // sizes

	FromPage bool `json:"from_page,omitempty"` // the target is the one on the Connections page
}

// targetsDigest changes with the targets or their access keys.
func targetsDigest(cfg *config.Config) string {
	parts := []string{cfg.KeepKeys.ID, cfg.KeepKeys.Secret, cfg.KeepKeys.CA}
	for _, t := range cfg.BackupTo {
		parts = append(parts, t.String())
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// readBucketNote returns an empty note if there is none. Root calls it on a folder that the
// service's user controls, so it follows no link out of the folder and doesn't wait for a pipe.
func readBucketNote(stateDir string) (note bucketNote, err error) {
	var f *os.File
	root, err := os.OpenRoot(stateDir)
	if err == nil {
		defer func() { _ = root.Close() }() // It is only read.
		f, err = root.OpenFile(bucketNoteFile, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return note, nil
	}
	if err != nil {
		return note, err
	}
	defer func() { _ = f.Close() }() // It is only read.
	if err := json.NewDecoder(io.LimitReader(f, maxBucketNote)).Decode(&note); err != nil {
		return bucketNote{}, err
	}
	return note, nil
}

// save writes the note unless it equals saved, which it updates. An empty note is removed.
func (n *bucketNote) save(stateDir string, saved *[]byte) error {
	raw, err := json.Marshal(n)
	if err != nil || bytes.Equal(raw, *saved) {
		return err
	}
	path := filepath.Join(stateDir, bucketNoteFile)
	if len(n.Buckets) > 0 {
		err = folder.Write(path, raw)
	} else if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err == nil {
		*saved = raw
	}
	return err
}

// CheckTargets refuses new settings under which the server in cfg.StateDir would lose access to
// files that are only in a backup bucket. Call it before changing or removing a target or its keys.
// Any targets that hold those files pass, such as a complete copy of the bucket. To proceed without
// the files, pass their number as abandon. The agent need not be running.
func CheckTargets(ctx context.Context, cfg *config.Config, abandon int) error {
	note, failures, err := unreadableFiles(ctx, cfg)
	if err != nil || len(note.Files) == 0 || len(note.Files) == abandon {
		return err
	}
	if note.FromPage && len(cfg.BackupTo) == 0 && cfg.Keeps() { // That connection stays in use.
		return nil
	}
	places := slices.DeleteFunc(slices.Compact(slices.Sorted(maps.Values(note.Buckets))), func(p string) bool { return p == "" })
	return cluster.Errorf(cluster.Conflict, "%s", messages(append(failures, onlyCopyError(len(note.Files), places))))
}

// unreadableFiles returns the bucket note without the files that cfg's targets hold, and why any of
// those targets couldn't be listed.
func unreadableFiles(ctx context.Context, cfg *config.Config) (note bucketNote, failures []error, err error) {
	if note, err = readBucketNote(cfg.StateDir); err != nil {
		return note, nil, cluster.Errorf(cluster.Conflict, "cannot check which files are only in the backup bucket, because %s is unreadable (%v). Delete it and restart the agent, which writes a new one", filepath.Join(cfg.StateDir, bucketNoteFile), err)
	}
	if len(note.Files) == 0 || note.Settings == targetsDigest(cfg) {
		return bucketNote{}, nil, nil
	}
	for _, t := range cfg.BackupTo {
		var sizes map[cluster.Ref]int64
		v, err := backup.New(backup.Config{Target: t, Logger: logger(cfg)})
		if err == nil {
			sizes, err = v.Sizes(ctx)
		}
		failures = append(failures, err)
		maps.DeleteFunc(note.Files, func(ref cluster.Ref, want int64) bool { size, ok := sizes[ref]; return ok && size == want })
	}
	return note, failures, nil
}
