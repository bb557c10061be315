package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
)

// What this node does with its backups, and answers about them.

// ownBackups is what this node keeps.
func (a *API) ownBackups() (*backups.Backups, error) {
	if b := a.Backups(); b != nil {
		return b, nil
	}
	return nil, cluster.Errorf(cluster.NotFound, "this machine has no backup target; set up backups on the Connections page and download the recovery kit, or run this command on the server started with --backup-to")
}

// backupVerb serves a backup command, whose reply is an Out.
func backupVerb[Out any](a *API, do func(ctx context.Context, b *backups.Backups, in backups.Asked) (any, error)) api.Handler {
	return api.Decoded(readBackupRequest, func(ctx context.Context, in backups.Asked) (out Out, _ error) {
		b, err := a.ownBackups()
		if err != nil {
			return out, err
		}
		reply, err := do(ctx, b, in)
		if err != nil {
			return out, err
		}
		return reply.(Out), nil
	})
}

// readBackupRequest accepts an empty body and unknown fields.
func readBackupRequest(_ http.ResponseWriter, r *http.Request) (backups.Asked, error) {
	var in struct {
		backups.Asked
		Users []cluster.User `json:"users"`
	}
	raw, err := io.ReadAll(io.LimitReader(r.Body, 1<<16))
	if err == nil && len(bytes.TrimSpace(raw)) > 0 {
		err = json.Unmarshal(raw, &in)
	}
	if err != nil {
		return in.Asked, cluster.Errorf(cluster.Invalid, "the backup request is not valid JSON")
	}
	if in.User != "" || len(in.Users) > 0 {
		return in.Asked, cluster.Errorf(cluster.Invalid, "this request applies to the whole workshop; to restore one person's files, use POST /api/backup/files")
	}
	return in.Asked, nil
}

// restoreBackup puts the table back to a backup's.
func (a *API) restoreBackup(ctx context.Context, b *backups.Backups, in backups.Asked) (any, error) {
	if in.Confirm {
		if err := b.ImportConnectionKeys(ctx, in); err != nil {
			return nil, err
		}
	}
	return b.Restore(ctx, in, a.restoreFrom)
}

// bringFiles puts one person's files of a backup back, or some of them, beside what
// they have now: nothing is replaced.
func (a *API) bringFiles(ctx context.Context, in backups.Asked) (backups.BackupFiles, error) {
	b, err := a.ownBackups()
	if err != nil {
		return backups.BackupFiles{}, err
	}
	im, err := a.v1(ctx)
	if err != nil {
		return backups.BackupFiles{}, err
	}
	in.User = a.Username(in.User)
	return b.Bring(ctx, im, in)
}
