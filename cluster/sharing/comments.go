package sharing

import (
	"slices"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// Limits of comments.
const (
	MaxCommentLength   = 1000 // characters
	MaxCommentsPerTake = 200
	MaxCommentsPerUser = 500    // written by one participant; staff have no such limit
	MaxComments        = 20_000 // in the workshop
	MaxMillis          = 24*60*60*1000 - 1

	maxAuthor = 320 // bytes: staff may be named by an email address
)

// Comment is plain text about a shared take.
type Comment struct {
	ID      int64    `cbor:"1,keyasint"`
	Author  Person   `cbor:"2,keyasint"`
	Millis  int64    `cbor:"3,keyasint,omitempty"` // position in the clip
	Text    string   `cbor:"4,keyasint"`
	At      int64    `cbor:"5,keyasint"` // table milliseconds
	Private bool     `cbor:"6,keyasint,omitempty"`
	To      Audience `cbor:"7,keyasint,omitzero"` // when it was written, so sharing more widely does not reveal it
}

// MayRemove reports whether p may delete a comment that they can see. The owner can't delete what
// staff wrote in the current course.
func (s *Share) MayRemove(c *Comment, p Person) bool {
	return p.Staff || p == c.Author || s.OwnedBy(p) && (!c.Author.Staff || c.Author.Archived)
}

// shows reports whether p, who can see the share, may read c.
func (s *Share) shows(c *Comment, p Person) bool {
	return s.OwnedBy(p) || c.Author == p || c.To.Includes(p)
}

// Unread returns other people's comments that the owner has not seen, oldest first.
func (s *Share) Unread() []Comment {
	return slices.DeleteFunc(slices.Clone(s.Comments), func(c Comment) bool { return c.ID <= s.Read || s.OwnedBy(c.Author) })
}

func (s *Share) dropComments(drop func(Comment) bool) {
	s.Comments = slices.DeleteFunc(slices.Clone(s.Comments), drop)
}

// AddComment comments on a share that Author can see. A private comment is for the take's owner, its
// author and, if they can see the share, staff. Answer: the comment's ID.
type AddComment struct {
	Share   int64  `cbor:"1,keyasint"`
	Author  Person `cbor:"2,keyasint"`
	Millis  int64  `cbor:"3,keyasint,omitempty"`
	Text    string `cbor:"4,keyasint"`
	Private bool   `cbor:"5,keyasint,omitempty"`
}

// RemoveComment deletes a comment. By is someone whom Share.MayRemove allows.
type RemoveComment struct {
	Share   int64  `cbor:"1,keyasint"`
	Comment int64  `cbor:"2,keyasint"`
	By      Person `cbor:"3,keyasint"`
}

// MarkRead records that a share's owner has seen its comments up to Comment.
type MarkRead struct {
	Share   int64        `cbor:"1,keyasint"`
	Comment int64        `cbor:"2,keyasint"`
	Owner   cluster.User `cbor:"3,keyasint"`
}

// Kind of AddComment.
func (AddComment) Kind() cluster.Kind { return KindAddComment }

// Kind of RemoveComment.
func (RemoveComment) Kind() cluster.Kind { return KindRemoveComment }

// Kind of MarkRead.
func (MarkRead) Kind() cluster.Kind { return KindMarkRead }

func (t *Table) countComments(author Person) (theirs, all int) {
	for i := range t.rows.Shares {
		for _, c := range t.rows.Shares[i].Comments {
			if all++; c.Author == author {
				theirs++
			}
		}
	}
	return theirs, all
}

func (c *AddComment) plan(t *Table, env Env) (func() any, error) {
	s, err := t.find(c.Share, c.Author)
	if err != nil {
		return nil, err
	}
	switch theirs, all := t.countComments(c.Author); {
	case s.To.Empty() || !c.Author.Staff && env.People.Gone(cluster.User(c.Author.Name)):
		return nil, cluster.Errorf(cluster.Conflict, "This take is no longer shared, so it can't receive new comments.")
	case c.Author.Name == "" || len(c.Author.Name) > maxAuthor:
		return nil, cluster.Errorf(cluster.Invalid, "invalid comment author")
	case c.Text == "" || utf8.RuneCountInString(c.Text) > MaxCommentLength:
		return nil, cluster.Errorf(cluster.Invalid, "A comment must be 1 to %d characters long.", MaxCommentLength)
	case c.Millis < 0 || c.Millis > MaxMillis:
		return nil, cluster.Errorf(cluster.Invalid, "A comment's timecode must be between 0 and 24 hours.")
	case len(s.Comments) >= MaxCommentsPerTake:
		return nil, cluster.Errorf(cluster.Quota, "This take has reached its limit of %d comments.", MaxCommentsPerTake)
	case theirs >= MaxCommentsPerUser && !c.Author.Staff:
		return nil, cluster.Errorf(cluster.Quota, "You've reached the limit of %d comments. Delete some of your comments first.", MaxCommentsPerUser)
	case all >= MaxComments:
		return nil, cluster.Errorf(cluster.Quota, "This workshop has reached its limit of %d comments.", MaxComments)
	}
	return func() any {
		added := Comment{ID: t.nextID(), Author: c.Author, Millis: c.Millis, Text: c.Text, At: env.Now, Private: c.Private, To: s.To}
		if c.Private {
			added.To = Audience{Instructor: s.To.Includes(Person{Staff: true})}
		}
		s.Comments = append(slices.Clip(s.Comments), added)
		return added.ID
	}, nil
}

func (c *RemoveComment) plan(t *Table, env Env) (func() any, error) {
	s, err := t.find(c.Share, c.By)
	if err != nil {
		return nil, err
	}
	named := func(one Comment) bool { return one.ID == c.Comment }
	switch i := slices.IndexFunc(s.Comments, named); {
	case i < 0 || !s.shows(&s.Comments[i], c.By):
		return nil, cluster.Errorf(cluster.NotFound, "This comment has already been deleted.")
	case !s.MayRemove(&s.Comments[i], c.By):
		return nil, cluster.Errorf(cluster.Forbidden, "You can delete only your own comments, and classmates' comments on your takes.")
	}
	return func() any { s.dropComments(named); t.recordRemoval(env, c.Comment, c.By); return nil }, nil
}

func (c *MarkRead) plan(t *Table, _ Env) (func() any, error) {
	s, err := t.find(c.Share, Participant(c.Owner))
	if err != nil || s.Owner != c.Owner {
		return nil, ErrNotShared
	}
	return func() any { s.Read = max(s.Read, min(c.Comment, t.rows.LastID)); return nil }, nil
}
