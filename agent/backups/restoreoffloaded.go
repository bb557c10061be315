package backups

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/fxamacker/cbor/v2"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// A snapshot doesn't know of the files that were offloaded after it was taken. A restore adds their
// records, because the disk may have no room for them.

const (
	snapshotOffloadedKey = 26 // the CBOR key of the records in a snapshot of state.Machine
	offloadedLevel       = 13 // the first data format with records
)

// AddOffloaded returns a snapshot's state with the records of the given files that it refers to, and
// all its records in use. A snapshot from before offloading existed is returned unchanged: its files
// all fitted on the disk, and are copied back.
func AddOffloaded(snapshot []byte, files []state.OffloadedFile) ([]byte, []state.OffloadedFile, error) {
	m := state.New(slog.New(slog.DiscardHandler))
	if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
		return nil, nil, cluster.Errorf(cluster.Invalid, "the snapshot cannot be restored (%v); use another copy", err)
	}
	if len(files) == 0 || m.Level() < offloadedLevel {
		return snapshot, m.OffloadedInUse(), nil
	}
	used := map[cluster.Ref]bool{}
	for _, ref := range m.Refs(cluster.Change{Tables: map[string]uint64{"all": 1}}) {
		used[ref] = true
	}
	byRef := map[cluster.Ref]state.OffloadedFile{}
	for _, f := range m.OffloadedFiles() {
		byRef[f.Ref] = f
	}
	for _, f := range files {
		if used[f.Ref] {
			f.UnusedSince = 0
			byRef[f.Ref] = f
		}
	}
	records := slices.SortedFunc(maps.Values(byRef), func(a, b state.OffloadedFile) int { return cmp.Compare(a.Ref, b.Ref) })
	var tables map[uint64]cbor.RawMessage
	err := cluster.NewDecoder(bytes.NewReader(snapshot)).Decode(&tables)
	if err == nil {
		tables[snapshotOffloadedKey], err = cluster.Marshal(records)
	}
	if err == nil {
		snapshot, err = cluster.Marshal(tables)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("could not add the offloaded files to the snapshot: %w", err)
	}
	return snapshot, slices.DeleteFunc(records, func(f state.OffloadedFile) bool { return !used[f.Ref] }), nil
}

// leaveOffloaded adds to a backup's snapshot file the files that any of the targets has marked as
// offloaded. It returns the number of files that stay in a bucket, and a warning if some aren't there.
func leaveOffloaded(ctx context.Context, cfg *config.Config, from *backup.Vault, m *backup.Manifest, table []byte) (_ []byte, left int, warning string, err error) {
	file := bytes.NewReader(table)
	im, err := consensus.ReadImage(file)
	if err != nil || im.Level < offloadedLevel || im.Level > state.Level { // The caller reports a newer format.
		return table, 0, "", err
	}
	var marked []state.OffloadedFile
	held := map[cluster.Ref]bool{}
	for _, t := range slices.Backward(cfg.BackupTo) { // The first target's records win.
		files, sizes, err := markedFiles(ctx, cfg, t)
		if backup.Unreachable(err) && t.String() == from.Place() {
			return nil, 0, "", err
		}
		for _, f := range files {
			f.Version = m.Index
			marked = append(marked, f)
		}
		for ref := range sizes {
			held[ref] = true
		}
	}
	body, err := consensus.ReadImageBody(file, im)
	if err != nil {
		return nil, 0, "", err
	}
	body, records, err := AddOffloaded(body, marked)
	if err != nil || len(records) == 0 {
		return table, 0, "", err
	}
	im.Size = int64(len(body))
	var out bytes.Buffer
	if err := consensus.WriteImage(&out, im, bytes.NewReader(body)); err != nil {
		return nil, 0, "", err
	}
	left = len(records)
	if absent := len(slices.DeleteFunc(records, func(f state.OffloadedFile) bool { return held[f.Ref] })); absent > 0 {
		warning = english.Plural(absent, "file was", "files were") + " moved to the backup bucket but can't be found there. If this is a copy of the bucket, check that the copy is complete."
	}
	return out.Bytes(), left, warning, nil
}

// markedFiles returns records for a target's offloaded files, and the sizes of all its files.
func markedFiles(ctx context.Context, cfg *config.Config, t backup.Target) (files []state.OffloadedFile, sizes map[cluster.Ref]int64, err error) {
	v, err := backup.New(backup.Config{Target: t, Logger: logger(cfg)})
	if err != nil {
		return nil, nil, err
	}
	if sizes, err = v.Sizes(ctx); err != nil {
		return nil, nil, err
	}
	id, err := v.ID(ctx)
	if backup.Unreachable(err) {
		return nil, nil, err
	}
	if id == "" { // A corrupt identity must not prevent a restore.
		return nil, sizes, nil
	}
	marked, err := v.Offloaded(ctx)
	for ref := range marked {
		if size, ok := sizes[ref]; ok {
			files = append(files, state.OffloadedFile{Ref: ref, Size: size, Store: id})
		}
	}
	return files, sizes, err
}

// withTargets updates saved settings, so that they reach the target that the restore has just read.
// The bucket may have been moved or given new keys since they were saved.
func withTargets(lines []byte, cfg *config.Config, used backup.Target) []byte {
	var out strings.Builder
	targets := targetsLine(cfg)
	for line := range strings.Lines(string(lines)) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); key {
		case "COMFYUME_BACKUP_TO":
			if slices.Contains(strings.Split(envfile.Unquoted(value), ","), used.Spec) {
				targets = line
			}
		case "R2_ACCESS_KEY_ID", "R2_SECRET_ACCESS_KEY", "COMFYUME_BACKUP_CA":
			if !used.Bucket() {
				out.WriteString(line)
			}
		default:
			out.WriteString(line)
		}
	}
	out.WriteString(targets)
	if used.Bucket() {
		out.WriteString(accessLines(cfg))
	}
	return []byte(out.String())
}

func targetsLine(cfg *config.Config) string {
	var specs []string
	for _, t := range cfg.BackupTo {
		specs = append(specs, t.Spec)
	}
	return fmt.Sprintf("COMFYUME_BACKUP_TO=%s\n", envfile.Quoted(strings.Join(specs, ",")))
}

func accessLines(cfg *config.Config) (lines string) {
	if cfg.KeepKeys.ID != "" {
		lines = fmt.Sprintf("R2_ACCESS_KEY_ID=%s\nR2_SECRET_ACCESS_KEY=%s\n", envfile.Quoted(cfg.KeepKeys.ID), envfile.Quoted(cfg.KeepKeys.Secret))
	}
	if cfg.KeepKeys.CA != "" {
		lines += fmt.Sprintf("COMFYUME_BACKUP_CA=%s\n", envfile.Quoted(cfg.KeepKeys.CA))
	}
	return lines
}
