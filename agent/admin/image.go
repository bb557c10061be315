package admin

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// saveSnapshot sends the table as it is now.
func (a *API) saveSnapshot(w http.ResponseWriter, _ *http.Request) error {
	c, err := a.core()
	if err != nil {
		return err
	}
	im, body, err := c.Raft.Snapshot()
	if err != nil {
		return err
	}
	defer body.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	if err := consensus.WriteImage(w, im, body); err != nil {
		a.cfg.Logger.Warn("snapshot transfer was interrupted", "err", err)
		panic(http.ErrAbortHandler) // a tidy end would make half a snapshot look whole
	}
	return nil
}

type snapshotRequest struct {
	Confirm bool      `query:"confirm"` // without it, the reply only says what would be lost
	Body    io.Reader `body:"application/octet-stream"`
}

type restoreReply = struct {
	Text string `json:"text"`
}

// restoreSnapshot replaces the workshop data on every server. Only the leader accepts it.
func (a *API) restoreSnapshot(ctx context.Context, in snapshotRequest) (restoreReply, error) {
	text, err := a.restoreFrom(ctx, in.Body, in.Confirm)
	return restoreReply{text}, err
}

// restoreFrom says what is lost by going back to an image, and goes back when
// that is confirmed.
func (a *API) restoreFrom(ctx context.Context, from io.Reader, confirmed bool) (string, error) {
	c, err := a.core()
	if err != nil {
		return "", err
	}
	switch lead := c.Raft.Leader(); {
	case c.Raft.Leads():
	case lead == "":
		return "", cluster.Errorf(cluster.NoLeader, "snapshots must be restored on the leader, and there is currently no leader")
	default:
		return "", cluster.Errorf(cluster.Conflict, "snapshots must be restored on the leader; run this command on %s", a.nameOf(lead))
	}
	im, err := consensus.ReadImage(from)
	switch {
	case err != nil:
		return "", err
	case im.Level > state.Level:
		return "", cluster.Errorf(cluster.Invalid, "the snapshot uses data format %d, but this version only supports up to data format %d; upgrade comfyume-agent on this server first", im.Level, state.Level)
	}
	made := humanize.Time(time.UnixMilli(im.Made))
	text := fmt.Sprintf("This snapshot was taken %s (log entry %d of workshop %s). Restoring it resets the workshop data to that point. Jobs, documents, accounts and files added since then will be lost.", made, im.Index, im.Lineage)
	body, err := backups.ReadSnapshot(from, im) // A preview may send only the beginning.
	text += passwordWarning(body, c.Machine.Settings().Instructor)
	if without, cancelErr := cancelPaidJobs(body); cancelErr != nil {
		err = cmp.Or(err, cancelErr)
		text += " Any unfinished paid jobs in it are cancelled, because they may have run since."
	} else if without != nil {
		body, text = without, text+" Its unfinished paid jobs are cancelled, because they may have run since."
	}
	if !confirmed {
		return text, nil
	}
	if err != nil {
		return "", err
	}
	if err := c.Raft.Held(ctx); err != nil {
		return "", err
	}
	if archives := c.Machine.Course().Archives; len(archives) > 0 {
		if body, _, err = backups.AddArchives(bytes.NewReader(body), archives); err != nil {
			return "", err
		}
	}
	if body, _, err = backups.AddOffloaded(body, c.Machine.OffloadedFiles()); err != nil {
		return "", err
	}
	if body, err = backups.AddConnections(body, c.Machine.Connections()); err != nil {
		return "", err
	}
	if body, err = backups.MarkRestored(body, cluster.Now()); err != nil {
		return "", err
	}
	im.Size = int64(len(body))
	if err := c.Raft.Restore(ctx, im, bytes.NewReader(body)); err != nil {
		return "", err
	}
	return "Restored. " + text, nil
}

// cancelPaidJobs returns a snapshot with its unfinished paid jobs cancelled, or nil if it has none.
// Restoring it makes no fork, so nothing else would keep them from being bought again.
func cancelPaidJobs(snapshot []byte) ([]byte, error) {
	older, cancel := state.New(slog.New(slog.DiscardHandler)), &jobs.Cancel{Reason: jobs.Because(jobs.WhySalvaged)}
	if err := older.Restore(bytes.NewReader(snapshot)); err != nil {
		return nil, err
	}
	older.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			if j.APINodes && !j.State.Ended() {
				cancel.IDs = append(cancel.IDs, j.ID)
			}
			return true
		})
	})
	raw, err := state.Encode(cancel, "", "")
	if err != nil || len(cancel.IDs) == 0 {
		return nil, err
	}
	index, now := older.Applied()
	if _, err := state.DecodeAnswer(older.Apply(index, now, [][]byte{raw})[0]); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = older.Snapshot()(&out)
	return out.Bytes(), err
}

// passwordWarning returns the sentences to add if a snapshot has another instructor's password, or can't be read.
func passwordWarning(snapshot []byte, currentHash string) string {
	const effect = "restoring brings back the old password and the sessions and API tokens of that time. Change the password again afterwards."
	older := state.New(slog.New(slog.DiscardHandler))
	if err := older.Restore(bytes.NewReader(snapshot)); err != nil {
		return " If the instructor's password has changed since then, " + effect
	}
	if hash := older.Settings().Instructor; hash != "" && hash != currentHash {
		return " The instructor's password has changed since then, so " + effect
	}
	return ""
}
