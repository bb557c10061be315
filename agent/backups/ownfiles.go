package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/cluster"
)

// What a backup has of a machine, beside files of its state folder.
const (
	ownSettings = "settings.env"
	ownCert     = "tls/cert.pem"
	ownKey      = "tls/key.pem"
)

// ownNames are the files of the state folder that make a machine what it is: its
// place in the network, what it made up itself. The table and the blobs are not
// among them.
func ownNames() []string {
	return []string{accounts.CredentialsFile, accounts.AppliedFile, lockFile, "node-id", "signing-key", "meter.json", "hall-seat.json", connections.KeyFile}
}

// maxOwn bounds one of these files, in bytes.
const maxOwn = 4 << 20

// ownFiles reads what a new machine needs to be this one.
func ownFiles(cfg *config.Config) (map[string][]byte, error) {
	out := map[string][]byte{}
	add := func(name, path string) error {
		raw, err := os.ReadFile(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return fmt.Errorf("could not read %s: %w", name, err)
		case len(raw) <= maxOwn:
			out[name] = raw
		}
		return nil
	}
	for _, name := range ownNames() {
		if err := add(name, filepath.Join(cfg.StateDir, name)); err != nil {
			return nil, err
		}
	}
	net := filepath.Join(cfg.StateDir, tailnetFolder)
	err := filepath.WalkDir(net, func(path string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case e.IsDir() || !e.Type().IsRegular() || strings.HasSuffix(path, ".txt") || strings.HasSuffix(path, ".log"):
			return nil // its logs are nobody's identity
		}
		rel, err := filepath.Rel(cfg.StateDir, path)
		if err != nil {
			return err
		}
		return add(filepath.ToSlash(rel), path)
	})
	if err != nil {
		return nil, fmt.Errorf("could not read the tailnet identity: %w", err)
	}
	if cfg.TLSCert != "" {
		if err := errors.Join(add(ownCert, cfg.TLSCert), add(ownKey, cfg.TLSKey)); err != nil {
			return nil, err
		}
	}
	if cfg.Given != "" {
		out[ownSettings] = []byte(cfg.Given)
	}
	return out, nil
}

// identityFiles reads the machine's own files that a backup must match. It omits the settings and
// the files that change during normal operation.
func identityFiles(cfg *config.Config) (map[string][]byte, error) {
	files, err := ownFiles(cfg)
	maps.DeleteFunc(files, func(name string, _ []byte) bool {
		return name == "meter.json" || name == ownSettings || strings.HasPrefix(name, tailnetFolder+"/") && !strings.HasSuffix(name, ".state")
	})
	return files, err
}

// identityChanged reports whether the identity files may differ from those that this machine last
// backed up to p. An unreadable file counts as changed, so that the backup reports the error.
func (b *Backups) identityChanged(p *backupPlace) bool {
	files, err := identityFiles(b.cfg)
	p.mu.Lock()
	defer p.mu.Unlock()
	return err != nil || p.identity == nil || !maps.EqualFunc(files, p.identity, bytes.Equal)
}

// ImportConnectionKeys gives a running server the keys that decrypt a backup's connections, before
// it rolls back to that backup. A server that was reinstalled doesn't have them.
func (b *Backups) ImportConnectionKeys(ctx context.Context, in Asked) error {
	p, err := b.place(in.Place)
	if err != nil {
		return err
	}
	m, err := p.vault.Find(ctx, b.ownName(ctx, p, in.Name))
	if err != nil {
		return err
	}
	key, err := b.keyOf(in)
	if err != nil {
		return err
	}
	own, err := p.vault.OpenSecrets(ctx, m, key)
	if err != nil { // The rest of the backup is still worth restoring.
		b.log.Warn("could not read the backup's connection keys; connections may have to be entered again", "backup", m.Name, "err", err)
	}
	if len(own[connections.KeyFile]) == 0 {
		return nil
	}
	return connections.ImportKeys(b.cfg.StateDir, own[connections.KeyFile])
}

// tailnetFolder is where a node's place in the tailnet is kept.
const tailnetFolder = "tailnet"

// ownTarget is where a file of a backup belongs in a state folder; false for a
// name that leads out of it, or that no backup of ours has.
func ownTarget(name string) (string, bool) {
	switch name {
	case ownSettings, ownCert, ownKey:
		return filepath.Join(restoredFolder, filepath.FromSlash(name)), true
	}
	for _, n := range ownNames() {
		if name == n {
			return name, true
		}
	}
	local := filepath.FromSlash(name)
	return local, strings.HasPrefix(name, tailnetFolder+"/") && filepath.IsLocal(local)
}

// restoredFolder holds what a restore brought that is no file of the state folder.
const restoredFolder = "restored"

// readOwn reads a small file of the state folder; "" if it is not there.
func readOwn(dir, name string) (string, error) {
	raw, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", cluster.Errorf(cluster.Unavailable, "cannot read %s in the state folder: %v", name, err)
	}
	return strings.TrimSpace(string(raw)), nil
}
