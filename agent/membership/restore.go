package membership

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet/netapi"
)

// The files in the state folder through which the installer follows a restore.
const (
	RestoreStatusFile = "restore-status.json"
	SkipOfflineFile   = "restore-skip-offline" // if it exists, the restore doesn't wait for offline servers
)

const (
	// verbExport downloads a server's data, whether or not it has a leader.
	verbExport    peer.Verb = "export"
	exportTimeout           = 10 * time.Minute
	// restoreDelay allows for first connections, and for an election among surviving voters.
	restoreDelay = 8 * time.Second
)

// RestoreStatus is the content of RestoreStatusFile.
type RestoreStatus struct {
	Offline []string `json:"offline,omitempty"` // the servers that the restore is waiting for
	Outcome string   `json:"outcome,omitempty"` // which copy it used, and what was lost
}

// Restore is a checked backup, from which a server continues the workshop unless it finds a newer copy.
type Restore struct {
	StateDir string
	Image    consensus.Image
	Body     []byte
	Zone     cluster.TimeZone
	Gone     []cluster.NodeID // the lost server and removed ones, which are not waited for

	began  time.Time
	status []byte // as last written
}

func (r *Restore) report(s RestoreStatus) error {
	raw, err := json.Marshal(s)
	if err != nil || bytes.Equal(raw, r.status) {
		return err
	}
	if err = folder.Write(filepath.Join(r.StateDir, RestoreStatusFile), raw); err == nil {
		r.status = raw
	}
	return err
}

// offline names the silent servers that may have newer data.
func (r *Restore) offline(silent []netapi.Peer) (names []string) {
	if _, err := os.Stat(filepath.Join(r.StateDir, SkipOfflineFile)); err == nil {
		return nil
	}
	for _, p := range silent {
		if !slices.Contains(r.Gone, p.ID) {
			names = append(names, p.Name)
		}
	}
	return names
}

// restore joins the workshop's leader, continues from the newest copy, or says what it is waiting for.
func (f *Forming) restore(ctx context.Context, m met) error {
	r := f.Restore
	if r.began.IsZero() {
		r.began = time.Now()
	}
	survivors := slices.DeleteFunc(m.greetings, func(g Greeting) bool { return g.Lineage.Cluster != r.Image.Lineage.Cluster })
	newest, latest := Greeting{Lineage: r.Image.Lineage, LastIndex: r.Image.Index}, r.Image.Lineage.Generation
	for _, g := range survivors {
		if g.LastIndex > 0 && cmp.Or(g.Lineage.Generation.Compare(newest.Lineage.Generation), cmp.Compare(g.LastIndex, newest.LastIndex)) > 0 {
			newest = g
		}
		if g.Lineage.Generation.Compare(latest) > 0 {
			latest = g.Lineage.Generation
		}
	}
	var obstacle string
	for _, g := range survivors {
		switch {
		case g.Lineage.Generation != latest:
		case g.Leader == g.Node:
			if err := r.report(RestoreStatus{Outcome: g.Name + " is running the workshop, so this server joined it instead of using the backup."}); err != nil {
				return err
			}
			return f.Raft.Join(g.Lineage)
		case g.Leader != "":
			obstacle = g.Name + " has a leader, but this server can't reach that leader yet"
		case g.Proof == nil:
			obstacle = g.Name + " may have newer data than the backup, but its release can't send it; upgrade that server"
		}
	}
	if time.Since(r.began) < restoreDelay && (len(survivors) > 0 || slices.ContainsFunc(m.silent, func(p netapi.Peer) bool { return p.Online })) {
		f.wait("looking for a newer copy of the workshop data than the backup")
		return nil
	}
	if names := r.offline(m.silent); len(names) > 0 && !f.Force {
		f.wait(fmt.Sprintf("%s may have newer data than the backup, but can't be reached; %s", strings.Join(names, ", "), cure.FormOrForget.Say(names[0])))
		return r.report(RestoreStatus{Offline: names})
	}
	if err := r.report(RestoreStatus{}); err != nil || obstacle != "" {
		f.wait(obstacle)
		return err
	}
	var skipped []byte
	for _, p := range m.silent {
		skipped = fmt.Appendln(skipped, p.ID)
	}
	if err := folder.Write(filepath.Join(r.StateDir, skippedFile), skipped); err != nil {
		return err
	}
	return f.seed(ctx, newest, latest)
}

// skippedFile lists the IDs of the servers that were offline during a restore.
const skippedFile = "restore-skipped"

// WasSkipped reports whether a restore would have used a server's copy, had that server been online.
func WasSkipped(stateDir string, id cluster.NodeID) bool {
	raw, err := os.ReadFile(filepath.Join(stateDir, skippedFile))
	return err == nil && slices.Contains(strings.Fields(string(raw)), string(id))
}

// seed continues the workshop from a server's copy or, if from names none, from the backup.
func (f *Forming) seed(ctx context.Context, from Greeting, after cluster.Generation) (err error) {
	r := f.Restore
	im, body, source := r.Image, r.Body, "the backup"
	if from.Node != "" {
		source = "the copy on " + from.Name
		f.wait("downloading " + source)
		if im, body, err = f.download(ctx, from.Node); err != nil {
			return fmt.Errorf("could not download %s: %w", source, err)
		}
	}
	outcome := fmt.Sprintf("Restored the workshop from %s. Changes after %s are not included.", source, r.Zone.Stamp(time.UnixMilli(im.Made), time.DateTime))
	if err := r.report(RestoreStatus{Outcome: outcome}); err != nil {
		return err
	}
	f.Log.Info("restoring the workshop", "from", source, "index", im.Index)
	return f.Raft.Seed(im, bytes.NewReader(body), after)
}

func (f *Forming) download(ctx context.Context, from cluster.NodeID) (im consensus.Image, body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	stream, err := f.Client.Stream(ctx, from, verbExport)
	if err != nil {
		return im, nil, err
	}
	defer func() { _ = stream.Close() }()
	if im, err = consensus.ReadImage(stream); err != nil {
		return im, nil, err
	}
	if im.Level > state.Level {
		return im, nil, folder.NewerFormat("that copy", uint64(im.Level), state.Level)
	}
	if body, err = consensus.ReadImageBody(stream, im); err != nil {
		return im, nil, err
	}
	return im, body, state.New(f.Log).Restore(bytes.NewReader(body))
}
