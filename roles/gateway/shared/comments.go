package shared

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Comment is a comment as pages get it. Text is plain text.
type Comment struct {
	ID         string `json:"id"`
	AuthorName string `json:"author_name"`
	Staff      bool   `json:"staff,omitempty"`
	Millis     int64  `json:"at_ms"` // position in the clip; 0 for an image
	Text       string `json:"text"`
	Created    int64  `json:"created"`
	Private    bool   `json:"private,omitempty"`
	Mine       bool   `json:"mine,omitempty"`
	Removable  bool   `json:"removable,omitempty"`
}

// Comments is the response of every request about comments.
type Comments struct {
	Comments []Comment `json:"comments"` // in the order of the clip
}

// NewComment is the request to add one.
type NewComment struct {
	Text    string  `json:"text"`
	Millis  float64 `json:"at_ms"`
	Private bool    `json:"private"`
}

// repeats reports whether this is already the share's latest comment.
func (in *NewComment) repeats(e *entry) bool {
	if len(e.Comments) == 0 {
		return false
	}
	c := e.Comments[len(e.Comments)-1]
	return c.Author == e.viewer && c.Text == strings.TrimSpace(cluster.Visible(in.Text)) && c.Millis == int64(math.Round(in.Millis)) && c.Private == in.Private
}

func (s *Store) comment(e *entry, c *sharing.Comment) Comment {
	return Comment{
		ID: formatID(c.ID), AuthorName: s.name(c.Author), Staff: c.Author.Staff, Millis: c.Millis, Text: c.Text, Created: c.At,
		Private: c.Private, Mine: c.Author == e.viewer, Removable: e.MayRemove(c, e.viewer),
	}
}

func (s *Store) comments(e *entry) []Comment {
	out := make([]Comment, len(e.Comments))
	for i := range e.Comments {
		out[i] = s.comment(e, &e.Comments[i])
	}
	slices.SortStableFunc(out, func(a, b Comment) int { return cmp.Compare(a.Millis, b.Millis) })
	return out
}

// Comments returns the comments on a share that viewer may read.
func (s *Store) Comments(viewer sharing.Person, id int64) (Comments, error) {
	e, err := s.find(viewer, id)
	return Comments{s.comments(&e)}, err
}

// AddComment commits a comment, and returns all that its author may read. A timecode past the end of a
// clip of known length is moved to its end.
func (s *Store) AddComment(ctx context.Context, p cluster.Proposer, author sharing.Person, id int64, in NewComment) (Comments, error) {
	e, err := s.find(author, id)
	if err != nil {
		return Comments{}, err
	}
	if in.Millis < 0 || in.Millis > sharing.MaxMillis {
		return Comments{}, cluster.Errorf(cluster.Invalid, "A comment's timecode must be between 0 and 24 hours.")
	}
	if length := e.file.Proxies.Millis; length > 0 {
		in.Millis = min(in.Millis, float64(length))
	}
	cmd := &sharing.AddComment{Share: id, Author: author, Millis: int64(math.Round(in.Millis)), Private: in.Private, Text: strings.TrimSpace(cluster.Visible(in.Text))}
	if _, err := web.Commit(ctx, p, cmd); err != nil {
		return Comments{}, err
	}
	return s.Comments(author, id)
}

// RemoveComment deletes a comment, and returns those that remain for the viewer.
func (s *Store) RemoveComment(ctx context.Context, p cluster.Proposer, by sharing.Person, id, comment int64) (Comments, error) {
	if _, err := s.find(by, id); err != nil {
		return Comments{}, err
	}
	if _, err := web.Commit(ctx, p, &sharing.RemoveComment{Share: id, Comment: comment, By: by}); err != nil {
		return Comments{}, err
	}
	remaining, err := s.Comments(by, id)
	if cluster.CodeOf(err) == cluster.NotFound { // A withdrawn share goes with its last comment.
		return Comments{s.comments(&entry{})}, nil
	}
	return remaining, err
}
