package admin

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster/consensus"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// saveSnapshot sends the table as it is now.
func (a *API) saveSnapshot(w http.ResponseWriter, _ *http.Request) {
	c, err := a.core()
	if err != nil {
		site.Refuse(w, err)
		return
	}
	im, body, err := c.Raft.Snapshot()
	if err != nil {
		site.Refuse(w, err)
		return
	}
	defer body.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	if err := consensus.WriteImage(w, im, body); err != nil {
		a.cfg.Logger.Warn("snapshot transfer was interrupted", "err", err)
		panic(http.ErrAbortHandler) // a tidy end would make half a snapshot look whole
	}
}

// restoreSnapshot replaces the table everywhere. Only the leader's own site
// takes it.
func (a *API) restoreSnapshot(w http.ResponseWriter, r *http.Request) {
	text, err := a.restoreImage(r)
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, struct {
		Text string `json:"text"`
	}{text})
}

func (a *API) restoreImage(r *http.Request) (string, error) {
	return a.restoreFrom(r.Context(), r.Body, r.URL.Query().Get("confirm") == "true")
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
	if !confirmed {
		return text, nil
	}
	body, err := backups.ReadSnapshot(from, im)
	if err != nil {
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
	if body, err = backups.MarkRestored(body, time.Now()); err != nil {
		return "", err
	}
	im.Size = int64(len(body))
	if err := c.Raft.Restore(ctx, im, bytes.NewReader(body)); err != nil {
		return "", err
	}
	return "Restored. " + text, nil
}
