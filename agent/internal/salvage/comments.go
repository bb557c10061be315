package salvage

import (
	"context"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
)

const commentsPerEntry = 50

// recoverComments adds the comments on the person's takes.
func (p *person) recoverComments(ctx context.Context) {
	rename := strings.NewReplacer(p.renames...)
	for _, s := range p.old.Shares {
		if !slices.ContainsFunc(p.old.Files, func(f files.File) bool { return f.Place == s.File.Place && f.Ref == s.File.Ref }) {
			continue // Its take was deleted there.
		}
		item, name := Item{Kind: "comment", Name: s.File.Place.Path()}, p.currentPath(s.File.Place.Path())
		var missing []sharing.Comment
		for _, c := range s.Comments {
			present := slices.ContainsFunc(p.now.Shares, func(own sharing.Share) bool { return own.HasComment(c) })
			author, participant := cluster.User(c.Author.Name), !c.Author.Staff && !c.Author.Archived
			switch {
			case !p.wanted(item, p.old.CommentKey(c), c.At, present):
			case name == "":
				p.list(item, "its take has been deleted")
			case participant && p.here.Of(author).Removed:
				p.list(item, "its author has been removed")
			default:
				// Whoever has that username now, or gets it later, must not become the author.
				c.Author.Archived = c.Author.Archived || participant && !p.hasSameAccount(author)
				c.To = p.narrow(c.To, s.To)
				missing = append(missing, c)
			}
		}
		s.File.Place, s.Take = files.PlaceOf(files.Output, name), rename.Replace(s.Take)
		for s.Comments = range slices.Chunk(missing, commentsPerEntry) {
			err := p.commit(ctx, &sharing.Recover{Share: s})
			for _, c := range s.Comments {
				p.report(item, err, p.old.CommentKey(c))
			}
		}
	}
}

func (r *recovery) hasSameAccount(u cluster.User) bool {
	return r.isSamePerson(u) && r.here.Of(u).Account.Name != ""
}

// narrow returns those who could read a comment in the other history, where they also needed its share.
func (r *recovery) narrow(comment, share sharing.Audience) (both sharing.Audience) {
	if comment.Class && share.Class {
		return comment
	}
	both.Instructor = comment.Includes(sharing.Staff("")) && share.Includes(sharing.Staff(""))
	for _, u := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(comment.People, share.People)))) {
		if comment.Includes(sharing.Participant(u)) && share.Includes(sharing.Participant(u)) && r.hasSameAccount(u) {
			both.People = append(both.People, u)
		}
	}
	return both
}
