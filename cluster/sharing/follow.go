package sharing

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// Clear deletes a participant's shares and the comments that they wrote, and takes them out of every
// audience. Without User it deletes all shares, comments and the playlist.
type Clear struct {
	User cluster.User `cbor:"1,keyasint,omitempty"`
}

// Kind of Clear.
func (Clear) Kind() cluster.Kind { return KindClear }

func (c *Clear) plan(t *Table, _ Env) (func() any, error) {
	return func() any {
		if c.User == "" {
			t.rows.Shares = nil
		}
		t.erase(c.User)
		return nil
	}, nil
}

func (t *Table) erase(u cluster.User) {
	t.rows.Shares = slices.DeleteFunc(t.rows.Shares, func(s Share) bool { return s.Owner == u })
	for i := range t.rows.Shares {
		t.rows.Shares[i].dropComments(func(c Comment) bool { return c.Author == Participant(u) })
	}
	t.FollowRemoval(u)
}

// FollowRemoval withdraws the shares of someone who was removed from the workshop. It also takes them out
// of every audience, so that someone who is later given the same username inherits nothing.
func (t *Table) FollowRemoval(u cluster.User) {
	t.rows.Removals = slices.DeleteFunc(t.rows.Removals, func(r Removal) bool { return r.By == Participant(u) })
	for i := range t.rows.Shares {
		s := &t.rows.Shares[i]
		if s.To = s.To.without(u); s.Owner == u {
			s.To = Audience{}
		}
		s.Comments = slices.Clone(s.Comments)
		for n := range s.Comments {
			s.Comments[n].To = s.Comments[n].To.without(u)
		}
	}
	t.prune()
}

// FollowFiles withdraws the shares of u whose files cmd has deleted or replaced, and reports whether
// the table may have changed. Comments are kept for as long as the deletion can be undone.
func (t *Table) FollowFiles(cmd cluster.Command, u cluster.User, ft *files.Table) (changed bool) {
	switch cmd.(type) {
	case *files.PutDoc, *files.DeleteDoc, *files.MoveDoc, *files.PutSettings:
		return false
	case *files.Clear:
		changed = len(t.rows.Shares) > 0
		t.erase(u)
		return changed
	}
	var binned map[files.Picked]bool
	for i := range t.rows.Shares {
		s := &t.rows.Shares[i]
		if s.Owner != u {
			continue
		}
		if f, ok := ft.File(u, s.File.Place); ok && f.Ref == s.File.Ref {
			continue
		}
		if binned == nil {
			binned = map[files.Picked]bool{}
			ft.Binned(u, func(f *files.File) { binned[files.Picked{Place: f.Place, Ref: f.Ref}] = true })
		}
		changed = changed || !s.To.Empty() || !binned[s.File]
		if s.To = (Audience{}); !binned[s.File] {
			s.Comments = nil
		}
	}
	if changed {
		t.prune()
	}
	return changed
}
