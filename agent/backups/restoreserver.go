package backups

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// ServerBackup is everything that replaces a lost server, read and checked but not written yet.
type ServerBackup struct {
	Prepared
	Workshop cluster.WorkshopID
	Target   backup.Target

	stateDir string
	table    []byte
	own      map[string][]byte
}

// OpenServerBackup reads a backup for cfg's state folder. An empty name selects the newest in any target.
func OpenServerBackup(ctx context.Context, cfg *config.Config, key backup.Key, name string) (*ServerBackup, error) {
	v, m, err := findBackup(ctx, cfg, name)
	if err != nil {
		return nil, err
	}
	b := &ServerBackup{
		Prepared: Prepared{Backup: m.Name, Made: m.Made, Node: m.Node, Jobs: m.Jobs},
		Workshop: cluster.WorkshopID(m.Workshop), Target: v.Target(), stateDir: cfg.StateDir,
	}
	if b.own, err = v.OpenSecrets(ctx, m, key); err != nil {
		return nil, err
	}
	if name == "" && !b.CanLead() {
		if err := b.useMainServer(ctx, v, key); err != nil {
			return nil, err
		}
	}
	if b.table, b.Offloaded, b.Warning, err = openForRestore(ctx, cfg, v, m, key, nil); err != nil {
		return nil, err
	}
	image, err := consensus.ReadImage(bytes.NewReader(b.table))
	if err != nil {
		return nil, err
	}
	if image.Level > state.Level {
		return nil, folder.NewerFormat("backup "+m.Name, uint64(image.Level), state.Level)
	}
	b.Warning = strings.TrimSpace(b.Warning + otherHistoryWarning(ctx, v, b.table, image, name != ""))
	for name := range b.own {
		if _, ok := ownTarget(name); !ok {
			return nil, cluster.Errorf(cluster.Invalid, "backup %s contains an unexpected file, %q; the restore was stopped", m.Name, name)
		}
	}
	b.own[lockFile], b.Certificate = []byte(key.Lock()+"\n"), b.own[ownCert] != nil
	if settings, saved := b.own[ownSettings]; saved {
		settings, b.Env = restoredSettings(settings, b.own, cfg.StateDir), filepath.Join(cfg.StateDir, restoredFolder, ownSettings)
		if b.Offloaded > 0 && bytes.Contains(settings, []byte("COMFYUME_BACKUP_TO=")) { // Otherwise, the target is in the workshop data.
			settings = withTargets(settings, cfg, v.Target())
		}
		b.own[ownSettings] = settings
	}
	return b, nil
}

// useMainServer takes the identity and settings from the main server's last backup, if there is one.
// Another server writes the backups once the main server is lost.
func (b *ServerBackup) useMainServer(ctx context.Context, v *backup.Vault, key backup.Key) error {
	all, err := v.List(ctx)
	tried := map[string]bool{b.Node: true}
	for _, head := range all {
		if tried[head.Node] {
			continue
		}
		tried[head.Node] = true
		var other ServerBackup
		m, err := v.Find(ctx, head.Name)
		if err == nil {
			other.own, err = v.OpenSecrets(ctx, m, key) // It may need an earlier kit.
		}
		if backup.Unreachable(err) {
			return err
		}
		if err == nil && m.Workshop == string(b.Workshop) && other.CanLead() {
			other.own[connections.KeyFile] = slices.Concat(other.own[connections.KeyFile], []byte("\n"), b.own[connections.KeyFile])
			b.own, b.Node = other.own, head.Node
			return nil
		}
	}
	return err
}

// Settings returns the server's saved settings, by variable.
func (b *ServerBackup) Settings() (map[string]string, error) {
	return envfile.Parse(b.own[ownSettings], ownSettings, func(string) bool { return true })
}

// CanLead is false if the saved settings are those of a standby, or of a server without the queue role.
func (b *ServerBackup) CanLead() bool {
	saved, _ := b.Settings() // Unreadable settings are reported when they are used.
	roles := saved["COMFYUME_ROLES"]
	return saved["COMFYUME_VOTER"] != string(consensus.VoteNever) && (roles == "" || strings.Contains(roles, string(cluster.Queue)))
}

// KeyPair returns the saved TLS certificate and its key, if there are any.
func (b *ServerBackup) KeyPair() (cert, key []byte) { return b.own[ownCert], b.own[ownKey] }

// DropTailnetIdentity makes the replacement join the tailnet as a new machine. If the lost server
// returns, the two can then reach each other.
func (b *ServerBackup) DropTailnetIdentity() {
	maps.DeleteFunc(b.own, func(name string, _ []byte) bool { return strings.HasPrefix(name, tailnetFolder+"/") })
	if settings, saved := b.own[ownSettings]; saved { // The auth key may be spent, and would take precedence.
		lines := slices.DeleteFunc(slices.Collect(bytes.Lines(settings)), func(line []byte) bool { return bytes.HasPrefix(line, []byte("COMFYUME_TS_AUTHKEY=")) })
		b.own[ownSettings] = bytes.Join(lines, nil)
	}
	b.NewIdentity = true
}

// Write fills the state folder for the agent's first start.
func (b *ServerBackup) Write() error {
	if err := folder.Open(b.stateDir); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(b.own)) {
		rel, _ := ownTarget(name) // It was checked when the backup was opened.
		to := filepath.Join(b.stateDir, rel)
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return fmt.Errorf("could not restore %s: %w", name, err)
		}
		if err := folder.Write(to, b.own[name]); err != nil {
			return err
		}
		b.Files++
	}
	note, err := json.Marshal(bringing{Backup: b.Backup, Workshop: string(b.Workshop), Place: b.Target.String(), Node: b.Node})
	if err != nil {
		return err
	}
	if err := folder.Write(filepath.Join(b.stateDir, bringNote), note); err != nil {
		return err
	}
	return folder.Write(filepath.Join(b.stateDir, bringTable), b.table)
}

// ReadPending returns the snapshot that Write left in a state folder, and the lost server's name.
func ReadPending(stateDir string) (im consensus.Image, body []byte, server string, err error) {
	var what bringing
	if note, err := readOwn(stateDir, bringNote); err != nil || json.Unmarshal([]byte(note), &what) != nil {
		return im, nil, "", errCorruptNote
	}
	table, err := os.ReadFile(filepath.Join(stateDir, bringTable))
	if err != nil {
		return im, nil, "", err
	}
	file := bytes.NewReader(table)
	if im, err = consensus.ReadImage(file); err == nil {
		body, err = ReadSnapshot(file, im)
	}
	return im, body, what.Node, err
}
