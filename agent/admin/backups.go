package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/site"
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

// backupVerb answers what a backup command asks.
func (a *API) backupVerb(do func(ctx context.Context, b *backups.Backups, in backups.Asked) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in struct {
			backups.Asked
			Users []cluster.User `json:"users"`
		}
		raw, err := io.ReadAll(io.LimitReader(r.Body, 1<<16))
		if err == nil && len(bytes.TrimSpace(raw)) > 0 {
			err = json.Unmarshal(raw, &in)
		}
		if err != nil {
			site.Refuse(w, cluster.Errorf(cluster.Invalid, "the backup request is not valid JSON"))
			return
		}
		if in.User != "" || len(in.Users) > 0 {
			site.Refuse(w, cluster.Errorf(cluster.Invalid, "this request applies to the whole workshop; to restore one person's files, use POST /api/backup/files"))
			return
		}
		b, err := a.ownBackups()
		var out any
		if err == nil {
			out, err = do(r.Context(), b, in.Asked)
		}
		if err != nil {
			site.Refuse(w, err)
			return
		}
		site.Answer(w, http.StatusOK, out)
	}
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
func (a *API) bringFiles(w http.ResponseWriter, r *http.Request) {
	var in backups.Asked
	err := site.Decode(w, r, &in)
	var out backups.BackupFiles
	if err == nil {
		out, err = a.bring(r, in)
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, out)
}

func (a *API) bring(r *http.Request, in backups.Asked) (backups.BackupFiles, error) {
	b, err := a.ownBackups()
	if err != nil {
		return backups.BackupFiles{}, err
	}
	im, err := a.v1(r)
	if err != nil {
		return backups.BackupFiles{}, err
	}
	in.User = a.Username(in.User)
	return b.Bring(r.Context(), im, in)
}
