package models

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/status"
)

// prefetch passes over what the instructor should decide by name: a participant's link, a pickle that
// nobody vouches for, and a name that two files claim.
func (m *Models) prefetch(ctx context.Context, one status.Model, first bool) error {
	copies := m.dispatcher.Sound(m.world(), one.ID)
	m.dispatcher.Confirm(one.ID)
	return m.edit(ctx, one.ID, catalogue.Fetched, func(row *catalogue.Model) {
		// While other links are being compared, the model's own link is still the one to download.
		other := one.Conflict != "" && row.Conflict(nil).Kind != catalogue.Unproven || slices.ContainsFunc(copies, func(c catalogue.Copy) bool { return row.Differs(c) && row.Judge(c) == "" })
		if row.Wanted != 0 || !other && row.AskedBy == "" && (row.SHA256 != "" || row.Inert()) {
			want(row, first)
		}
	})
}

// isRequest reports whether a participant is waiting for the instructor to approve a link.
func isRequest(row catalogue.Model) bool {
	return row.AskedBy != "" && row.Owner == "" && row.Wanted == 0
}

func want(row *catalogue.Model, first bool) {
	now := time.Now()
	if row.Wanted, row.Remove = now.UnixMicro(), nil; first {
		row.Wanted -= 2 * now.Truncate(time.Minute).UnixMicro() // before the firsts of earlier minutes, and in the order named
	}
	row.Keep = row.Keep || row.Link != "" && !hub.Lasts(row.Link)
}

func (m *Models) fetch(ctx context.Context, a fetchRequest, id catalogue.ID) error {
	if err := placeable(id); err != nil {
		return err
	}
	w, sum := m.world(), cluster.Ref(strings.ToLower(a.SHA256))
	next, copies := w.Model(id), m.dispatcher.Sound(w, id)
	if sum != "" && sum != next.SHA256 {
		next.Size, next.SHA256, next.Witness, next.Pinned = 0, sum, catalogue.ByInstructor, ""
		if i := slices.IndexFunc(copies, func(c catalogue.Copy) bool { return c.SHA256 == sum }); i >= 0 {
			next.Size = copies[i].Size
		}
	}
	if a.Link != "" {
		if err := m.relink(ctx, &next, a.Link, sum != "", next.Kept || len(copies) > 0); err != nil {
			return err
		}
	} else if next.Link != "" && next.Size == 0 {
		facts, _ := m.hub.Look(ctx, hub.LinkOf(next)) // the machines say what is wrong
		next.Learn(facts)
	}
	if next.SHA256 == "" && !id.Inert() {
		return errPickle(id)
	}
	m.dispatcher.Confirm(id)
	return m.edit(ctx, id, catalogue.Fetched, func(row *catalogue.Model) {
		if a.Link != "" || sum != "" {
			row.Overrule()
		}
		row.Kept = row.Kept && row.SHA256 == next.SHA256
		row.Link, row.AskedBy, row.Facts = next.Link, next.AskedBy, next.Facts
		// Asking for a model by name is consent to replace a file that is known to be unusable.
		// Approving a participant's request is not.
		if row.Replace = 0; !isRequest(*row) {
			row.Replace = m.dispatcher.UnusableOriginal(w, *row).Modified
		}
		if row.Bucket.Trouble = ""; a.Link != "" && row.SHA256 == "" {
			row.Bucket = catalogue.BucketFile{Size: w.Bucket.Files[id], Trouble: catalogue.NoChecksum}
		}
		want(row, a.First)
	})
}

// relink asks a link now, so that a wrong one is refused before anything changes. named: the instructor has
// given the digest; there: the workshop has a file of this name.
func (m *Models) relink(ctx context.Context, row *catalogue.Model, link string, named, there bool) (err error) {
	was := row.Link
	if row.Link, err = hub.Clean(link); err != nil {
		return err
	}
	row.AskedBy, row.Pinned = row.Owner, ""
	facts, err := m.hub.Look(ctx, hub.LinkOf(*row))
	for _, s := range row.Sources { // compareLinks may have downloaded it
		if facts.SHA256 == "" && s.Link == row.Link && s.Found != "" && s.Size == facts.Size && row.Inert() {
			facts.SHA256, facts.Witness = s.Found, catalogue.ByMachine
		}
	}
	other := facts.SHA256 != "" && facts.SHA256 != row.SHA256 || facts.Size > 0 && row.Size > 0 && facts.Size != row.Size
	switch t := catalogue.TroubleOf(err); {
	case t == catalogue.WebPage:
		return hub.Explain(err)
	case t != "" && t != catalogue.Gated && !t.Passes(): // else GPU machines may do better
		return cluster.Errorf(cluster.Invalid, "Can't download %s from this link: %s.", row.Name, t.Error())
	case named && other:
		return cluster.Errorf(cluster.Invalid, "The file at this link doesn't match the SHA-256 checksum you entered.")
	case !named && there && facts.SHA256 == "" && row.Link != was:
		return cluster.Errorf(cluster.Conflict, "The workshop already has a file named %s, and this link provides no checksum to confirm it is the same file. Enter the SHA-256 checksum too, or remove the existing file first.", row.Name)
	case other:
		row.Facts = catalogue.Facts{}
	}
	row.Learn(facts)
	return nil
}
