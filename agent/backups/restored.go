package backups

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/backup"
)

// What a restore on an empty machine leaves for the first start.
const (
	bringTable = "restore.table" // the table, as consensus.WriteImage writes it
	bringNote  = "restore.json"
)

// bringing says what is being brought back.
type bringing struct {
	Backup   string `json:"backup"`
	Workshop string `json:"workshop"`
	Place    string `json:"place"`
	Node     string `json:"node,omitempty"` // the lost server
	Entered  bool   `json:"entered"`        // the table is in place; the backups go on when the place knows the workshop's new id
}

// Prepared says what PrepareRestore did.
type Prepared struct {
	Backup string    `json:"backup"`
	Made   time.Time `json:"made"`
	Node   string    `json:"node"`
	Files  int       `json:"files"` // of the machine itself
	Jobs   int       `json:"jobs"`
	Env    string    `json:"settings,omitempty"` // file with the settings that the machine had

	Offloaded   int  `json:"offloaded,omitempty"`    // files that stay in the backup bucket
	Certificate bool `json:"certificate,omitempty"`  // the settings use a copy of the TLS certificate, which nothing renews
	NewIdentity bool `json:"new_identity,omitempty"` // it joins the tailnet as a new machine

	Warning string `json:"warning,omitempty"` // about missing files, and archived courses that were left out
}

// PrepareRestore makes an empty state folder that of the machine that made a backup
// (name "" = the newest of all places), before its first start:
// its keys, its passwords, the table. All of it is read and checked
// before anything is written.
func PrepareRestore(ctx context.Context, cfg *config.Config, key backup.Key, name string) (Prepared, error) {
	if err := emptyFolder(cfg.StateDir); err != nil {
		return Prepared{}, err
	}
	b, err := OpenServerBackup(ctx, cfg, key, name)
	if err != nil {
		return Prepared{}, err
	}
	if saved, err := b.Settings(); err == nil && saved["COMFYUME_TS_CLIENT_SECRET"] != "" { // It can join without anyone's help.
		b.DropTailnetIdentity()
	}
	err = b.Write()
	return b.Prepared, err
}

var errCorruptNote = cluster.Errorf(cluster.Invalid, "%s in the state folder is corrupt; empty the folder and restore again", bringNote)

// RestorePending reports whether a state folder holds a restored backup that no agent has opened yet.
func RestorePending(stateDir string) bool {
	_, err := os.Stat(filepath.Join(stateDir, bringTable))
	return err == nil
}

// emptyFolder refuses a folder in which an agent has worked.
func emptyFolder(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "cannot read the state folder %s: %v", dir, err)
	}
	for _, e := range entries {
		if e.Name() != "lost+found" {
			return cluster.Errorf(cluster.Conflict, "the state folder %s is not empty (it contains %s); %s", dir, e.Name(), cure.RestoreRunning.Say())
		}
	}
	return nil
}

// findBackup finds a backup in the places of --backup-to: of several that fit, the newest.
// A place that is away does not stand in the way of the others.
func findBackup(ctx context.Context, cfg *config.Config, name string) (v *backup.Vault, m *backup.Manifest, err error) {
	if len(cfg.BackupTo) == 0 {
		return nil, nil, cluster.Errorf(cluster.Invalid, "specify the backup target with --backup-to=dir:FOLDER or --backup-to=s3:ADDRESS, or pass the recovery kit with --env-file=KIT")
	}
	var failed []error
	var heads []backup.Head
	for _, t := range cfg.BackupTo {
		one, err := backup.New(backup.Config{Target: t, Logger: logger(cfg)})
		var found *backup.Manifest
		if err == nil {
			found, err = one.Find(ctx, name)
		}
		if err != nil {
			failed = append(failed, err)
			continue
		}
		listed, _ := one.List(ctx) // Unlike a manifest, its heads know when they reached the target.
		heads = append(heads, slices.DeleteFunc(listed, func(h backup.Head) bool { return h.Name != found.Name })...)
		if backup.SortNewestFirst(heads); m == nil || len(heads) > 0 && heads[0].Name == found.Name && found.Name != m.Name {
			v, m = one, found
		}
	}
	switch {
	case m != nil:
		for _, err := range failed {
			logger(cfg).Warn("could not check one of the backup targets; it may contain a newer backup", "err", err)
		}
		return v, m, nil
	case len(failed) == 1:
		return nil, nil, failed[0]
	}
	return nil, nil, cluster.Errorf(cluster.NotFound, "%s", messages(failed))
}

func logger(cfg *config.Config) *slog.Logger {
	if cfg.Logger == nil {
		return slog.Default()
	}
	return cfg.Logger
}

// restoredSettings points the settings at the restored state folder and certificate.
func restoredSettings(lines []byte, own map[string][]byte, dir string) []byte {
	var out strings.Builder
	for line := range strings.Lines(string(lines)) {
		for key, name := range map[string]string{"SSL_CERT_PATH": ownCert, "SSL_KEY_PATH": ownKey} {
			if rel, _ := ownTarget(name); strings.HasPrefix(line, key+"=") && own[name] != nil {
				line = fmt.Sprintf("%s=%s\n", key, envfile.Quoted(filepath.Join(dir, rel)))
			}
		}
		out.WriteString(line)
	}
	return fmt.Appendf(nil, "%sCOMFYUME_STATE_DIR=%s\n", &out, envfile.Quoted(dir))
}

// FinishRestore waits for a leader, and records that the restore is complete. If this server has formed
// an empty workshop instead, as earlier releases did, it loads the backup into that. w is nil on a
// node that holds no table.
func FinishRestore(ctx context.Context, cfg *config.Config, w *Workshop) error {
	note, err := readOwn(cfg.StateDir, bringNote)
	if err != nil || note == "" {
		return err
	}
	var what bringing
	if err := json.Unmarshal([]byte(note), &what); err != nil {
		return errCorruptNote
	}
	path := filepath.Join(cfg.StateDir, bringTable)
	if w == nil || what.Entered {
		_ = os.Remove(path) // of a start that ended between the two
		return nil
	}
	for w.Log.Lineage().Cluster == "" || !w.Log.Leads() && w.Log.Leader() == "" {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
	if string(w.Log.Lineage().Cluster) != what.Workshop && w.Log.Leads() {
		if err := putBack(ctx, w, cfg.StateDir); err != nil {
			return fmt.Errorf("could not restore backup %s: %w", what.Backup, err)
		}
	}
	what.Entered = true
	raw, err := json.Marshal(what)
	if err != nil {
		return err
	}
	return errors.Join(folder.Write(filepath.Join(cfg.StateDir, bringNote), raw), os.Remove(path))
}

func putBack(ctx context.Context, w *Workshop, stateDir string) error {
	// A log takes no image before its first entries are applied: one of our own that
	// went through says that they are.
	for {
		err := w.Newest(ctx)
		if err == nil {
			break
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(life.Retry):
		}
	}
	im, body, _, err := ReadPending(stateDir)
	if err != nil {
		return err
	}
	return w.Log.Restore(ctx, im, bytes.NewReader(body))
}

// unfinishedRestore returns the note of a restore after which backups haven't resumed yet.
func (b *Backups) unfinishedRestore() (what bringing, ok bool) {
	note, err := readOwn(b.cfg.StateDir, bringNote)
	ok = err == nil && json.Unmarshal([]byte(note), &what) == nil && what.Entered
	return what, ok
}

// workshopIDs returns the IDs that a target may know this workshop by. An earlier release restored it under a
// new one, which the target only learns once it can be written to.
func (b *Backups) workshopIDs() []string {
	ids := []string{string(b.core.Log.Lineage().Cluster)}
	if what, ok := b.unfinishedRestore(); ok {
		ids = append(ids, what.Workshop)
	}
	return ids
}

// ResumeAfterRestore starts the next backup turn now. An earlier one may have run before FinishRestore.
func (m *Manager) ResumeAfterRestore() {
	if s := m.current.Load(); s != nil {
		s.retryNow()
	}
}

// goOn lets a workshop that was brought back go on with the backups of the old one.
func (b *Backups) goOn(ctx context.Context) {
	if _, ok := b.unfinishedRestore(); !ok {
		return
	}
	done := true
	for _, p := range b.places {
		lock, err := p.vault.Lock(ctx)
		if err == nil {
			_, err = p.vault.Prepare(ctx, string(b.core.Log.Lineage().Cluster), lock)
		}
		if err != nil && ctx.Err() == nil {
			done = false
			b.log.Warn("could not resume backups to this target after the restore; will retry", "place", p.vault.Place(), "err", err)
		}
	}
	if done {
		if err := os.Remove(filepath.Join(b.cfg.StateDir, bringNote)); err != nil {
			b.log.Warn("could not remove the restore marker file", "err", err)
		}
	}
}
