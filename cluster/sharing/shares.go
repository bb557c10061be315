package sharing

import (
	"slices"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// Limits of shares.
const (
	MaxShares   = 200 // per owner, not counting withdrawn ones
	MaxPeople   = 20  // named in one audience
	MaxTitle    = 100 // characters
	MaxPlaylist = 200

	maxTakeID = 64
)

// Put shares a take, or replaces the title, audience and workflow choice of its share. Answer: the share's ID.
type Put struct {
	Owner    cluster.User `cbor:"1,keyasint"`
	Take     string       `cbor:"2,keyasint"`
	File     files.Picked `cbor:"3,keyasint"`
	Frames   int64        `cbor:"4,keyasint,omitempty"`
	Title    string       `cbor:"5,keyasint"`
	To       Audience     `cbor:"6,keyasint"`
	Workflow bool         `cbor:"7,keyasint,omitempty"`

	AllowUncleaned bool `cbor:"8,keyasint,omitempty"` // since level 13

	// ID is for undoing a delete: a new share gets it, if it has been issued and is free. Since level 19.
	ID int64 `cbor:"9,keyasint,omitempty"`
}

// Withdraw empties a share's audience. By is its owner, or staff who can see it.
type Withdraw struct {
	Share int64  `cbor:"1,keyasint"`
	By    Person `cbor:"2,keyasint"`
}

// SetPlaylist replaces the playlist. Repeats and shares that staff may not see are left out.
type SetPlaylist struct {
	Shares []int64 `cbor:"1,keyasint,omitempty"`
}

// Kind of Put.
func (Put) Kind() cluster.Kind { return KindPut }

// Kind of Withdraw.
func (Withdraw) Kind() cluster.Kind { return KindWithdraw }

// Kind of SetPlaylist.
func (SetPlaylist) Kind() cluster.Kind { return KindSetPlaylist }

// audience validates c.To and returns its canonical form.
func (c *Put) audience(env Env) (Audience, error) {
	if c.To.Class {
		return Audience{Class: true}, nil
	}
	to := c.To.without(c.Owner)
	slices.Sort(to.People)
	to.People = slices.Compact(to.People)
	switch {
	case to.Empty():
		return to, cluster.Errorf(cluster.Invalid, "Choose who to share this take with.")
	case len(to.People) > MaxPeople:
		return to, cluster.Errorf(cluster.Invalid, "You can choose up to %d classmates. Share with the whole class instead.", MaxPeople)
	}
	for _, u := range to.People {
		if _, ok := env.People.Person(u); !ok {
			return to, cluster.Errorf(cluster.Invalid, "There is no user named %.64q in this workshop.", u)
		}
	}
	return to, nil
}

func (c *Put) plan(t *Table, env Env) (func() any, error) {
	f, ok := env.Files.File(c.Owner, c.File.Place)
	switch {
	case !ok || f.Ref != c.File.Ref || f.Place.Area != files.Output || env.People.Gone(c.Owner):
		return nil, cluster.Errorf(cluster.NotFound, "This take no longer exists. Reload the page.")
	case c.Take == "" || len(c.Take) > maxTakeID || c.Frames < 0:
		return nil, cluster.Errorf(cluster.Invalid, "invalid take")
	case c.Title == "" || utf8.RuneCountInString(c.Title) > MaxTitle:
		return nil, cluster.Errorf(cluster.Invalid, "A title must be 1 to %d characters long.", MaxTitle)
	}
	to, err := c.audience(env)
	if err != nil {
		return nil, err
	}
	var row *Share
	others := 0
	for i := range t.rows.Shares {
		switch s := &t.rows.Shares[i]; {
		case s.Owner != c.Owner:
		case s.File == c.File:
			row = s
		case !s.To.Empty():
			others++
		}
	}
	if others >= MaxShares {
		return nil, cluster.Errorf(cluster.Quota, "You can share up to %d takes at a time. Withdraw one first.", MaxShares)
	}
	return func() any {
		if row == nil {
			id := c.ID
			i, taken := t.search(id)
			if taken || id <= 0 || id > t.rows.LastID {
				id, i = t.nextID(), len(t.rows.Shares)
			}
			t.rows.Shares = slices.Insert(t.rows.Shares, i, Share{ID: id, Owner: c.Owner, File: c.File})
			row = &t.rows.Shares[i]
		}
		if row.To.Empty() {
			row.At = env.Now
		}
		row.Take, row.Frames, row.Title, row.To, row.Workflow = c.Take, c.Frames, c.Title, to, c.Workflow
		row.AllowUncleaned = c.AllowUncleaned
		return row.ID
	}, nil
}

func (c *Withdraw) plan(t *Table, env Env) (func() any, error) {
	s, err := t.find(c.Share, c.By)
	if err != nil {
		return nil, err
	}
	if !s.OwnedBy(c.By) && !c.By.Staff {
		return nil, cluster.Errorf(cluster.Forbidden, "Only a take's owner or the instructor can withdraw it.")
	}
	return func() any { s.To = Audience{}; t.recordRemoval(env, c.Share, c.By); return nil }, nil
}

func (c *SetPlaylist) plan(t *Table, _ Env) (func() any, error) {
	if len(c.Shares) > MaxPlaylist {
		return nil, cluster.Errorf(cluster.Invalid, "A playlist can have up to %d takes.", MaxPlaylist)
	}
	return func() any {
		t.rows.Playlist = nil
		for _, id := range c.Shares {
			if !slices.Contains(t.rows.Playlist, id) {
				t.rows.Playlist = append(t.rows.Playlist, id)
			}
		}
		return nil
	}, nil
}
