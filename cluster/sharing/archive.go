package sharing

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Archive returns the shares that have comments, by owner, in the form that a course's archive keeps.
// They have no owner or audience, and the owner's own comments have no author.
func (t *Table) Archive(env Env) map[cluster.User][]Share {
	out := map[cluster.User][]Share{}
	for i := range t.rows.Shares {
		s := &t.rows.Shares[i]
		if len(s.Comments) == 0 || !hasFile(env, s.Owner, s) {
			continue
		}
		kept := Share{Take: s.Take, File: s.File, Frames: s.Frames, Title: s.Title, At: s.At, Read: s.Read}
		for _, c := range s.Comments {
			c.Author, c.To = s.archivedAuthor(c.Author, env), Audience{}
			kept.Comments = append(kept.Comments, c)
		}
		out[s.Owner] = append(out[s.Owner], kept)
	}
	return out
}

func (s *Share) archivedAuthor(p Person, env Env) Person {
	if s.OwnedBy(p) {
		return Person{}
	}
	if !p.Staff && !p.Archived {
		account, _ := env.People.Person(cluster.User(p.Name))
		p.Name = cmp.Or(account.Title, p.Name)
	}
	p.Archived = true
	return p
}

func hasFile(env Env, owner cluster.User, s *Share) bool {
	f, ok := env.Files.File(owner, s.File.Place)
	return ok && f.Ref == s.File.Ref
}

// Unarchive gives owner the comments from Archive, on withdrawn shares. A share's comments can arrive in
// several calls, and more than once. Those of a take that owner doesn't have are left out.
func (t *Table) Unarchive(owner cluster.User, archived []Share, env Env) {
	for _, from := range archived {
		if !hasFile(env, owner, &from) {
			continue
		}
		i := slices.IndexFunc(t.rows.Shares, func(s Share) bool { return s.Owner == owner && s.File == from.File })
		if i < 0 {
			row := from
			row.ID, row.Owner, row.To, row.Comments = t.nextID(), owner, Audience{}, nil
			i, t.rows.Shares = len(t.rows.Shares), append(t.rows.Shares, row)
		}
		comments := slices.Clone(t.rows.Shares[i].Comments)
		for _, c := range from.Comments { // they keep their IDs, which LastID has already passed
			if c.Author == (Person{}) {
				c.Author = Participant(owner)
			}
			if at, found := slices.BinarySearchFunc(comments, c.ID, func(c Comment, id int64) int { return cmp.Compare(c.ID, id) }); !found {
				comments = slices.Insert(comments, at, c)
			}
		}
		t.rows.Shares[i].Comments = comments
	}
}
