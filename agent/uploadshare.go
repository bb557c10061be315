package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	gatewayquota "github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/dustin/go-humanize"
)

// uploadGuard makes uploads give way before jobs do. From blob.ShortAt it refuses people who are
// over their share, and from blob.UploadsUntil all large files.
type uploadGuard struct {
	tables *state.Machine
	store  *blob.Dir
	// offloading reports whether older files are being moved to the backup bucket.
	offloading func() bool
}

// maxResultReserve bounds the space that uploads leave for results, in bytes. Five per cent of a
// large disk is far more than a class renders.
const maxResultReserve = 10e9

// admit returns a Quota or NoSpace error if an upload can't be stored.
func (g uploadGuard) admit(u cluster.User, up gatewayquota.Upload) error {
	if !up.Document {
		if err := withinQuota(g.tables, u, up.Bytes); err != nil {
			return err
		}
	}
	beforeShort, err1 := g.store.Headroom(blob.ShortAt)
	forUploads, err2 := g.store.Headroom(blob.UploadsUntil)
	forJobs, err3 := g.store.Headroom(blob.NewUntil)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	forUploads, beforeShort = max(forUploads, forJobs-maxResultReserve), max(beforeShort, forJobs-2*maxResultReserve)
	// Ignore the upload's own bytes, so that it is judged the same way from start to finish.
	beforeShort, forUploads, forJobs = beforeShort+up.Written, forUploads+up.Written, forJobs+up.Written
	startFrame := min(gatewayquota.SmallUpload, (forJobs-forUploads)/5) // a small disk keeps little for results
	small, short := up.Bytes <= startFrame, beforeShort < 0
	fits := up.Bytes <= forUploads && (!up.Copied || 2*up.Bytes <= forJobs)
	switch {
	case forJobs < 0:
		if err := g.store.Room(0); err != nil {
			return err
		}
	case !short && (small || fits):
		return nil
	}
	disk, err := g.store.Usage()
	if err != nil {
		return err
	}
	used, share := g.used(u), g.share(u, disk.Bytes+forUploads, startFrame)
	usage := fmt.Sprintf("You're using %s, and your share is %s.", inBytes(used), inBytes(share))
	switch {
	case short && used >= share:
		return g.refusal(u, "The workshop's disk is nearly full, and you've used your share of it. "+usage, true)
	case small:
		return nil
	case short && used+up.Bytes > share:
		return g.refusal(u, "The workshop's disk is nearly full, and this upload would take you over your share of it. "+usage, true)
	case !fits:
		return g.refusal(u, "The workshop's disk doesn't have room for this upload, because the remaining space is kept for everyone's results. "+usage, short || 2*up.Bytes <= disk.Bytes+forUploads)
	}
	return nil
}

// refusal adds what to do. curable reports whether moving files to the bucket would help.
func (g uploadGuard) refusal(u cluster.User, reason string, curable bool) error {
	if curable && g.offloading() {
		return cluster.Errorf(cluster.NoSpace, "%s This is temporary: older files are being moved to the backup bucket. Try again in a few minutes, or delete files you no longer need at /%s/workshop/files.", reason, u)
	}
	return cluster.Errorf(cluster.NoSpace, "%s Delete files you no longer need at /%s/workshop/files, or ask your instructor to free up space.", reason, u)
}

// share returns the user's storage quota or, without one, an equal part of the space that stored
// files may use, but no less than least.
func (g uploadGuard) share(u cluster.User, space, least int64) int64 {
	if limit := g.tables.Settings().Quota(u).Bytes; limit > 0 {
		return limit
	}
	active := int64(0)
	g.tables.People(func(t *people.Table) {
		for _, p := range t.People() {
			if !p.Disabled {
				active++
			}
		}
	})
	return max(least, space/max(1, active))
}

// used returns the bytes of a user's files, without handouts, previews, deleted takes and files
// that are only in the backup bucket. The same content counts once.
func (g uploadGuard) used(u cluster.User) (total int64) {
	sizes := map[cluster.Ref]int64{}
	g.tables.Files(func(t *files.Table) {
		total = t.Used(u).Docs
		for _, area := range []files.Area{files.Input, files.Output, files.Temp} {
			for _, f := range t.Files(u, area) {
				if f.Given == 0 && f.Made == 0 && (area != files.Temp || f.Prompt == "") {
					sizes[f.Ref] = f.Size
				}
			}
		}
	})
	for _, m := range g.tables.Catalogue().Models() {
		if m.Owner == u {
			sizes[m.SHA256] = m.Size
		}
	}
	for ref, n := range sizes {
		if _, offloaded := g.tables.Offloaded(ref); offloaded {
			n, _ = g.store.Has(context.Background(), ref)
		}
		total += n
	}
	return total
}

func inBytes(n int64) string { return humanize.Bytes(uint64(max(0, n))) }
