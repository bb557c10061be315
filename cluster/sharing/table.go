// Package sharing is the table of shared takes, their comments and the screening playlist. It decides
// who may see what. It holds no files: a share names a file of its owner, which is looked up on reading.
//
//	table.go     the table and its readers    shares.go  sharing, withdrawing and the playlist
//	comments.go  comments                     follow.go  reacting to deleted files and removed people
//	archive.go   keeping comments in a course's archive
package sharing

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
)

// The kinds of this table, all since level 11.
const (
	KindPut           cluster.Kind = 620
	KindWithdraw      cluster.Kind = 621
	KindSetPlaylist   cluster.Kind = 622
	KindAddComment    cluster.Kind = 623
	KindRemoveComment cluster.Kind = 624
	KindMarkRead      cluster.Kind = 625
	KindClear         cluster.Kind = 626
)

// Person is someone who views or comments: a participant, or a member of staff.
type Person struct {
	Name  string `cbor:"1,keyasint"`
	Staff bool   `cbor:"2,keyasint,omitempty"`

	// Archived marks the author of a comment from an archived course, who equals no current user.
	// A participant's Name is then their display name at the time.
	Archived bool `cbor:"3,keyasint,omitempty"`
}

// Participant returns the person who is signed in as u.
func Participant(u cluster.User) Person { return Person{Name: string(u)} }

// Staff returns the instructor or an assistant, by their name in the activity log.
func Staff(actor string) Person { return Person{Name: actor, Staff: true} }

// Audience says who may see a share besides its owner.
type Audience struct {
	Instructor bool           `cbor:"1,keyasint,omitempty"` // and assistants
	Class      bool           `cbor:"2,keyasint,omitempty"` // everyone, including staff and people who join later
	People     []cluster.User `cbor:"3,keyasint,omitempty"` // sorted
}

// Empty reports whether the audience has nobody in it.
func (a Audience) Empty() bool { return !a.Instructor && !a.Class && len(a.People) == 0 }

// Includes reports whether p is in the audience.
func (a Audience) Includes(p Person) bool {
	if p.Staff {
		return a.Class || a.Instructor
	}
	return a.Class || slices.Contains(a.People, cluster.User(p.Name))
}

func (a Audience) without(u cluster.User) Audience {
	a.People = slices.DeleteFunc(slices.Clone(a.People), func(p cluster.User) bool { return p == u })
	if len(a.People) == 0 {
		a.People = nil // as after a snapshot: an empty slice would be encoded differently and change the digest
	}
	return a
}

// Share is a take that its owner has shared. A withdrawn share has an empty audience, and is only kept
// for its comments.
type Share struct {
	ID       int64        `cbor:"1,keyasint"` // never given to another take
	Owner    cluster.User `cbor:"2,keyasint"`
	Take     string       `cbor:"3,keyasint"` // its ID on the owner's Film page
	File     files.Picked `cbor:"4,keyasint"` // the first frame of an image sequence
	Frames   int64        `cbor:"5,keyasint,omitempty"`
	Title    string       `cbor:"6,keyasint"`
	To       Audience     `cbor:"7,keyasint,omitzero"`
	Workflow bool         `cbor:"8,keyasint,omitempty"`
	At       int64        `cbor:"9,keyasint"`            // table milliseconds
	Comments []Comment    `cbor:"10,keyasint,omitempty"` // by ID
	Read     int64        `cbor:"11,keyasint,omitempty"` // the newest comment that the owner has seen

	// AllowUncleaned is the owner's consent to pass on files whose metadata can't be removed. Since level 13.
	AllowUncleaned bool `cbor:"12,keyasint,omitempty"`
}

// OwnedBy reports whether p shared the take.
func (s *Share) OwnedBy(p Person) bool { return p == Participant(s.Owner) }

func (s *Share) visibleTo(p Person) bool { return s.OwnedBy(p) || s.To.Includes(p) }

// seenBy returns a copy with only the comments that p may read.
func (s *Share) seenBy(p Person) Share {
	out := *s
	out.Comments = nil
	for _, c := range s.Comments {
		if s.shows(&c, p) {
			out.Comments = append(out.Comments, c)
		}
	}
	return out
}

// Snapshot is the whole table.
type Snapshot struct {
	Shares   []Share `cbor:"1,keyasint,omitempty"` // by ID
	Playlist []int64 `cbor:"2,keyasint,omitempty"`
	LastID   int64   `cbor:"3,keyasint,omitempty"` // of shares and comments

	Removals []Removal `cbor:"4,keyasint,omitempty"` // the latest maxRemovals
}

// Removal records who withdrew a share or deleted a comment, so that their resent request can be recognised.
type Removal struct {
	ID int64  `cbor:"1,keyasint"`
	By Person `cbor:"2,keyasint"`
}

const maxRemovals = 200

func (t *Table) recordRemoval(env Env, id int64, by Person) {
	if env.RecordRemovals {
		t.rows.Removals = append(t.rows.Removals[max(0, len(t.rows.Removals)+1-maxRemovals):], Removal{id, by})
	}
}

// RemovedBy reports whether someone recently withdrew the share, or deleted the comment, that has this ID.
func (t *Table) RemovedBy(id int64, by Person) bool {
	return slices.Contains(t.rows.Removals, Removal{id, by})
}

// Table holds the rows. The zero value is empty. It is not safe for concurrent use: state.Machine locks.
// Slices inside a Share are replaced and never changed, so readers may keep them.
type Table struct{ rows Snapshot }

// Restore makes a table from a snapshot.
func Restore(s Snapshot) *Table { return &Table{s} }

// Snapshot copies the table.
func (t *Table) Snapshot() Snapshot {
	return Snapshot{slices.Clone(t.rows.Shares), t.Playlist(), t.rows.LastID, slices.Clone(t.rows.Removals)}
}

// Digest adds every row to d. An empty table adds nothing, because older builds have none.
func (t *Table) Digest(d *cluster.Digest) {
	for i := range t.rows.Shares {
		d.Row("shared take").Value(&t.rows.Shares[i])
	}
	if t.rows.LastID > 0 {
		d.Row("sharing").Int(t.rows.LastID)
	}
	for i, id := range t.rows.Playlist {
		d.Row("playlist").Int(int64(i)).Int(id)
	}
	for i := range t.rows.Removals {
		d.Row("removal").Int(int64(i)).Value(&t.rows.Removals[i])
	}
}

// Shares returns what viewer may see, oldest first, including their own withdrawn shares.
func (t *Table) Shares(viewer Person) (out []Share) {
	for i := range t.rows.Shares {
		if s := &t.rows.Shares[i]; s.visibleTo(viewer) {
			out = append(out, s.seenBy(viewer))
		}
	}
	return out
}

// Share returns a share if viewer may see it.
func (t *Table) Share(id int64, viewer Person) (Share, bool) {
	s, err := t.find(id, viewer)
	if err != nil {
		return Share{}, false
	}
	return s.seenBy(viewer), true
}

// Playlist returns the shares to screen, in order. Staff may see all of them.
func (t *Table) Playlist() []int64 { return slices.Clone(t.rows.Playlist) }

// ErrNotShared is the same for a take that is private, withdrawn or deleted, or that never existed.
var ErrNotShared = cluster.Errorf(cluster.NotFound, "This take isn't shared with you. Its owner may have withdrawn it.")

func (t *Table) search(id int64) (int, bool) {
	return slices.BinarySearchFunc(t.rows.Shares, id, func(s Share, id int64) int { return cmp.Compare(s.ID, id) })
}

func (t *Table) find(id int64, viewer Person) (*Share, error) {
	i, ok := t.search(id)
	if !ok || !t.rows.Shares[i].visibleTo(viewer) {
		return nil, ErrNotShared
	}
	return &t.rows.Shares[i], nil
}

func (t *Table) nextID() int64 {
	t.rows.LastID++
	return t.rows.LastID
}

// prune drops withdrawn shares that have no comments, and playlist entries that staff may not see.
func (t *Table) prune() {
	t.rows.Shares = slices.DeleteFunc(t.rows.Shares, func(s Share) bool { return s.To.Empty() && len(s.Comments) == 0 })
	t.rows.Playlist = slices.DeleteFunc(t.rows.Playlist, func(id int64) bool {
		_, err := t.find(id, Person{Staff: true})
		return err != nil
	})
}

// Env is what commands read outside this table.
type Env struct {
	Files  *files.Table
	People *people.Table
	Now    int64

	RecordRemovals bool // since level 18
}

// Plan checks a command without changing the table and returns the change to make, which cannot fail.
// It returns nil for a command of another table.
func (t *Table) Plan(cmd cluster.Command, env Env) (func() any, error) {
	c, ours := cmd.(interface {
		plan(*Table, Env) (func() any, error)
	})
	if !ours {
		return nil, nil
	}
	change, err := c.plan(t, env)
	if err != nil {
		return nil, err
	}
	return func() any { out := change(); t.prune(); return out }, nil
}
