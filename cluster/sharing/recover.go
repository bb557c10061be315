package sharing

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

const kindRecover cluster.Kind = 627

// Recover adds the comments of another history's share, under new IDs. It changes no audience: a take
// that isn't shared here gets a withdrawn share. Since level 16.
type Recover struct {
	Share Share `cbor:"1,keyasint"`
}

// Kind of Recover.
func (Recover) Kind() cluster.Kind { return kindRecover }

// HasComment ignores IDs, which two histories issue independently.
func (s *Share) HasComment(c Comment) bool {
	return slices.ContainsFunc(s.Comments, func(own Comment) bool {
		return own.Author.Name == c.Author.Name && own.At == c.At && own.Text == c.Text
	})
}

func (c *Recover) plan(t *Table, env Env) (func() any, error) {
	from := c.Share
	if !hasFile(env, from.Owner, &from) {
		return nil, cluster.Errorf(cluster.NotFound, "the take no longer exists")
	}
	return func() any {
		i := slices.IndexFunc(t.rows.Shares, func(s Share) bool { return s.Owner == from.Owner && s.File == from.File })
		if i < 0 {
			i = len(t.rows.Shares)
			t.rows.Shares = append(t.rows.Shares, Share{ID: t.nextID(), Owner: from.Owner, Take: from.Take, File: from.File, Frames: from.Frames, Title: from.Title, At: from.At})
		}
		for _, comment := range from.Comments {
			if s := &t.rows.Shares[i]; !s.HasComment(comment) {
				comment.ID = t.nextID()
				s.Comments = append(slices.Clip(s.Comments), comment)
			}
		}
		return nil
	}, nil
}
