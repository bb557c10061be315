package config

import (
	"slices"

	"github.com/ahelme/comfyume/roles/backup"
)

// backupTo reads where backups go, and the keys to them.
func (v *Values) backupTo(c *Config) error {
	c.KeepKeys = backup.Keys{ID: v.Text("backup-key-id"), Secret: v.Text("backup-key-secret"), CA: Absolute(v.Text("backup-ca"))}
	c.RecoveryKey = Secret(v.Text("recovery-key"))
	c.BackupFolder, c.LegacyBuckets = Absolute(v.Text("backup-folder")), parseList(v.Text("backup-legacy"))
	for _, spec := range parseList(v.Text("backup-to")) {
		t, err := backup.ParseTarget(spec, c.LegacyBuckets)
		if err != nil {
			return err
		}
		c.BackupTo = append(c.BackupTo, t.With(c.KeepKeys))
	}
	return nil
}

// Backups reads what finds and opens backups, and no more: a machine that is to be
// restored has no role yet.
func (v *Values) Backups() (Config, error) {
	c := Config{StateDir: Absolute(v.Text("state-dir"))}
	return c, v.backupTo(&c)
}

// KeepFolders are the places of backups on this machine.
func (c *Config) KeepFolders() (out []string) {
	for _, t := range c.BackupTo {
		if f := t.Folder(); f != "" {
			out = append(out, f)
		}
	}
	if c.BackupFolder != "" && !slices.Contains(out, c.BackupFolder) {
		out = append(out, c.BackupFolder)
	}
	return out
}

// RecoveryKey is the key of the settings or of the kit, "" if none was given.
func (v *Values) RecoveryKey() string { return v.Text("recovery-key") }
