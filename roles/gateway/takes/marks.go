package takes

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/idempotency"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// MaxAsked bounds what comes with a request about takes, in bytes.
const MaxAsked = 256 << 10

var errGone = cluster.Errorf(cluster.NotFound, "This take no longer exists. Reload the page.")

// found are the caller's files of some ids, or those that can come back; others are left out.
// The ID of an image sequence stands for all its frames, in order.
func (d *Desk) found(u cluster.User, ids []string, binned bool) (out []files.File) {
	wanted := map[string]bool{}
	for _, id := range ids {
		wanted[id] = id != ""
	}
	d.cfg.Tables.Takes(func(_ *takes.Table, t *files.Table) {
		each := t.Results
		if binned {
			each = t.Binned
		}
		each(u, func(f *files.File) {
			if wanted[idOf(f)] || wanted[sequence.ID(f)] {
				out = append(out, *f)
			}
		})
	})
	sequence.Sort(out)
	return out
}

// foundWithCompanions is found, followed by the companions of those files.
func (d *Desk) foundWithCompanions(u cluster.User, ids []string, binned bool) []files.File {
	out := d.found(u, ids, binned)
	owners := map[sequence.FileKey]bool{}
	for i := range out {
		owners[sequence.KeyOf(&out[i])], owners[sequence.JobKeyOf(&out[i])] = true, true
	}
	d.cfg.Tables.Takes(func(_ *takes.Table, t *files.Table) {
		each := t.Results
		if binned {
			each = t.Binned
		}
		each(u, func(f *files.File) {
			if owner, ok := sequence.OwnerOf(f); ok && owners[owner] {
				out = append(out, *f)
			}
		})
	})
	return out
}

// commit makes changes of the caller's, if they have not made too many. size is about what each
// takes in the log.
func (d *Desk) commit(c *web.Call, size int, cmds ...cluster.Command) {
	if d.apply(c, size, cmds...) {
		c.JSON([]byte("{}"))
	}
}

// apply is commit for callers that write their own answer. It reports whether they should.
func (d *Desk) apply(c *web.Call, size int, cmds ...cluster.Command) bool {
	for _, cmd := range cmds {
		if !d.cfg.Quotas.Of(c.User).Log(size) {
			c.Fail(quota.ErrTooMany)
			return false
		}
		if _, err := web.Commit(c, d.cfg.Propose, cmd); err != nil {
			c.Fail(err)
			return false
		}
	}
	return true
}

// Starred reports whether the owner of a file has starred it.
func (d *Desk) Starred(u cluster.User, p files.Place) (yes bool) {
	d.cfg.Tables.Takes(func(t *takes.Table, _ *files.Table) {
		row, _ := t.Take(u, p.Path())
		yes = p.Area == files.Output && row.Mark == takes.Star
	})
	return yes
}

// markedAtOnce keeps one command within the size of a log entry, even with the longest paths.
const markedAtOnce = 400

// Mark is POST /workshop/takes/mark.
func (d *Desk) Mark(c *web.Call) {
	var asked struct {
		IDs  []string   `json:"ids"`
		Mark takes.Mark `json:"mark"`
	}
	if !c.Read(&asked) {
		return
	}
	all := d.foundWithCompanions(c.User, asked.IDs, false)
	if len(all) == 0 {
		c.Fail(errGone)
		return
	}
	// Every frame and companion is marked, because expiry spares starred files one by one.
	var cmds []cluster.Command
	size := 0
	for part := range slices.Chunk(all, markedAtOnce) {
		cmd := &takes.SetMark{User: c.User, Mark: asked.Mark}
		for _, f := range part {
			cmd.Paths = append(cmd.Paths, f.Place.Path())
			size += len(f.Place.Path())
		}
		cmds = append(cmds, cmd)
	}
	d.commit(c, size/len(cmds), cmds...)
}

// Note is POST /workshop/takes/note.
func (d *Desk) Note(c *web.Call) {
	var asked struct {
		ID   string `json:"id"`
		Note string `json:"note"`
	}
	if !c.Read(&asked) {
		return
	}
	all := d.found(c.User, []string{asked.ID}, false)
	if len(all) == 0 {
		c.Fail(errGone)
		return
	}
	cmd := &takes.SetNote{User: c.User, Path: all[0].Place.Path(), Note: cluster.Plain(asked.Note, len(asked.Note))}
	if err := cluster.CheckLength("note", cmd.Note, takes.MaxNote); err != nil {
		c.Fail(err)
		return
	}
	// A sequence keeps its note on the first frame. Notes on other frames were shown as part of it.
	cmds := []cluster.Command{cmd}
	d.cfg.Tables.Takes(func(t *takes.Table, _ *files.Table) {
		for _, f := range all[1:] {
			if row := visibleRow(c, t, f.Place.Path()); row.Note != "" {
				cmds = append(cmds, &takes.SetNote{User: c.User, Path: row.Path})
			}
		}
	})
	d.commit(c, len(cmd.Path)+len(cmd.Note), cmds...)
}

// Remove is POST /workshop/takes/remove. For a day Restore brings back what went.
func (d *Desk) Remove(c *web.Call) { d.discard(c, false) }

// Restore is POST /workshop/takes/restore.
func (d *Desk) Restore(c *web.Call) { d.discard(c, true) }

func (d *Desk) discard(c *web.Call, undo bool) {
	var asked struct {
		IDs []string `json:"ids"`
	}
	if !c.Read(&asked) {
		return
	}
	all := d.foundWithCompanions(c.User, asked.IDs, undo)
	if len(all) == 0 && idempotency.ID(c) != "" && len(d.found(c.User, asked.IDs, !undo)) > 0 { // a repeated request
		c.JSON([]byte("{}"))
		return
	}
	if len(all) == 0 {
		c.Fail(errGone)
		return
	}
	var cmds []cluster.Command
	for part := range slices.Chunk(all, files.MaxRemoved) {
		cmd := &files.Discard{User: c.User, Undo: undo}
		for _, f := range part {
			cmd.Files = append(cmd.Files, files.Picked{Place: f.Place, Ref: f.Ref})
		}
		cmds = append(cmds, cmd)
	}
	switch {
	case !d.apply(c, 150*min(len(all), files.MaxRemoved), cmds...):
	case undo && len(d.found(c.User, asked.IDs, true)) > 0:
		c.Fail(cluster.Errorf(cluster.Conflict, "A take couldn't be restored, because a newer file has its name."))
	case undo && !d.allExist(c.User, asked.IDs):
		c.Fail(cluster.Errorf(cluster.NotFound, "Some of these takes were permanently deleted. The others were restored."))
	default:
		c.JSON([]byte("{}"))
	}
}

func (d *Desk) allExist(u cluster.User, ids []string) bool {
	exists := map[string]bool{}
	for _, f := range d.found(u, ids, false) {
		exists[idOf(&f)], exists[sequence.ID(&f)] = true, true
	}
	return !slices.ContainsFunc(ids, func(id string) bool { return !exists[id] })
}
