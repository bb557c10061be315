package backups

import (
	"context"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/backup"
)

// Drill is the record of a proven restore.
type Drill = backup.Drill

// RestoreMachine prepares this machine's empty state folder: see PrepareRestore.
func RestoreMachine(ctx context.Context, v *config.Values, name string) (Prepared, error) {
	c, err := v.Backups()
	if err != nil {
		return Prepared{}, err
	}
	if c.RecoveryKey == "" && v.Given("env-file") {
		return Prepared{}, cluster.Errorf(cluster.Invalid, "%s has no COMFYUME_RECOVERY_KEY; use the original recovery kit", v.Text("env-file"))
	}
	if c.RecoveryKey == "" {
		return Prepared{}, cluster.Errorf(cluster.Forbidden, "no agent is running on this machine. %s", cure.RestoreMachine.Say("KIT"))
	}
	key, err := backup.ParseKey(string(c.RecoveryKey))
	if err != nil {
		return Prepared{}, err
	}
	return PrepareRestore(ctx, &c, key, name)
}

// RestorePlain writes files of a backup into a folder, under their own names.
func RestorePlain(ctx context.Context, v *config.Values, name, user, path, to string) (string, backup.Tally, error) {
	c, err := v.Backups()
	if err != nil {
		return "", backup.Tally{}, err
	}
	vault, m, err := findBackup(ctx, &c, name)
	if err != nil {
		return "", backup.Tally{}, err
	}
	list, err := m.Pick(cluster.User(user), path)
	if err != nil {
		return "", backup.Tally{}, err
	}
	t, err := vault.Plain(ctx, m, list, config.Absolute(to))
	t.Lost = m.LostPaths(cluster.User(user), path)
	return m.Name, t, err
}
