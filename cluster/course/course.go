// Package course is the table of the current course and the archived ones.
//
//	running --End--> ended (download-only) --Archive--> a new, empty course
//	   ^               |
//	   +----Resume-----+
//
// The table only records these steps. Package state applies their effects to the other tables, and
// agent/internal/courses writes and reads the archives.
package course

import (
	"reflect"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
)

// Table is its own snapshot. Its lists are replaced, never changed, so a copy can be read without
// a lock. Times are milliseconds since 1970.
type Table struct {
	Details
	Since       int64         `cbor:"10,keyasint,omitempty"` // when the previous course was archived
	Ending      Ending        `cbor:"11,keyasint,omitzero"`
	Archives    []Archived    `cbor:"12,keyasint,omitempty"` // oldest first
	Restores    []Restoration `cbor:"13,keyasint,omitempty"` // into the current course
	Defaults    Defaults      `cbor:"14,keyasint,omitzero" json:",omitzero"`
	FormatSince int64         `cbor:"15,keyasint,omitempty" json:",omitempty"` // when the default shape or frame rate last changed

	FormerDefaults []FormerDefaults `cbor:"16,keyasint,omitempty" json:",omitempty"` // oldest first, across courses
}

// Details describe a course. The dates are calendar days in the workshop's time zone, written as
// 2027-01-18, so they don't shift if the zone is changed. Any field can be empty.
type Details struct {
	Title string `cbor:"1,keyasint,omitempty" json:"title"`
	Start string `cbor:"2,keyasint,omitempty" json:"start"`
	End   string `cbor:"3,keyasint,omitempty" json:"end"`
}

// Includes reports whether a moment is within the course's dates. Without a time zone, it reports
// whether that is so anywhere in the world.
func (d Details) Includes(at int64, zone cluster.TimeZone) bool {
	t := time.UnixMilli(at)
	west, east := t, t
	if !zone.IsSet() {
		zone, west, east = zone.Or(time.UTC), t.Add(-12*time.Hour), t.Add(14*time.Hour)
	}
	return zone.In(east).Format(time.DateOnly) >= d.Start && (d.End == "" || zone.In(west).Format(time.DateOnly) <= d.End)
}

// Ending is the download-only period. It is the zero value while the course is running.
type Ending struct {
	At    int64          `cbor:"1,keyasint,omitempty"`
	Until int64          `cbor:"2,keyasint,omitempty"` // when the course may be archived
	Staff []cluster.User `cbor:"3,keyasint,omitempty"` // workspaces that stay writable and are not archived
	// Steps are the timetable steps that were still to come. Resume puts them back.
	Steps   []operations.Step `cbor:"4,keyasint,omitempty"`
	Problem string            `cbor:"5,keyasint,omitempty"` // why the last attempt to archive failed
}

// Archived is a past course. Its participants' work is only in the backup target.
type Archived struct {
	Details
	Number int64  `cbor:"10,keyasint"` // from 1
	At     int64  `cbor:"11,keyasint"`
	Place  string `cbor:"12,keyasint"` // the backup target
	Backup string `cbor:"13,keyasint"` // the verified backup, which is never thinned out
	// Key decrypts the participants' records. The recovery key can't, because servers don't have it.
	Key    string        `cbor:"14,keyasint"`
	People []Participant `cbor:"15,keyasint,omitempty"`
}

// Participant is one person in an archived course.
type Participant struct {
	User   cluster.User `cbor:"1,keyasint" json:"user"`
	Title  string       `cbor:"2,keyasint,omitempty" json:"title"`
	Record cluster.Ref  `cbor:"3,keyasint" json:"-"` // their encrypted Record, a file in the backup target
	Takes  int64        `cbor:"4,keyasint,omitempty" json:"takes"`
	Bytes  int64        `cbor:"5,keyasint,omitempty" json:"bytes"`
}

// Restoration is an archived participant who is being restored, or has been.
type Restoration struct {
	Course  int64        `cbor:"1,keyasint" json:"course"`
	User    cluster.User `cbor:"2,keyasint" json:"user"` // their username in that course
	As      cluster.User `cbor:"3,keyasint" json:"as"`   // their username now
	At      int64        `cbor:"4,keyasint" json:"at"`
	Done    bool         `cbor:"5,keyasint,omitempty" json:"done"`
	Problem string       `cbor:"6,keyasint,omitempty" json:"problem,omitempty"` // why the last attempt failed
	Lost    int64        `cbor:"7,keyasint,omitempty" json:"lost,omitempty"`    // files left out because the archive's copy is missing or corrupt
}

// ErrEnded answers a participant's change during the download-only period.
var ErrEnded = cluster.Errorf(cluster.Forbidden, "This course has ended. You can still view and download your work on the Film page, but you can't run jobs or make changes.")

// HasEnded reports whether the download-only period has begun. Passing the end date doesn't begin it.
func (t Table) HasEnded() bool { return t.Ending.At != 0 }

// ReadOnly reports whether a user has download-only access.
func (t Table) ReadOnly(u cluster.User) bool {
	return t.HasEnded() && !slices.Contains(t.Ending.Staff, u)
}

// Due reports whether the course should be archived.
func (t Table) Due(now int64) bool { return t.HasEnded() && t.Ending.Until <= now }

// LastDay is the last calendar day of download-only access, or "" while the course is running.
func (t Table) LastDay(zone cluster.TimeZone) string {
	if !t.HasEnded() {
		return ""
	}
	return zone.In(time.UnixMilli(t.Ending.Until - 1)).Format(time.DateOnly)
}

// WasArchived reports whether a removed account belongs to an archived course, and so has nothing left.
func (t Table) WasArchived(removed people.Person) bool {
	return t.Since > 0 && removed.Changed <= t.Since
}

// Find returns an archived course and one of its participants.
func (t Table) Find(number int64, u cluster.User) (Archived, Participant, error) {
	if number < 1 || number > int64(len(t.Archives)) {
		return Archived{}, Participant{}, cluster.Errorf(cluster.NotFound, "There is no archived course %d.", number)
	}
	archived := t.Archives[number-1]
	i := slices.IndexFunc(archived.People, func(p Participant) bool { return p.User == u })
	if i < 0 {
		return Archived{}, Participant{}, cluster.Errorf(cluster.NotFound, "Archived course %d has no user %.64q.", number, u)
	}
	return archived, archived.People[i], nil
}

// Restoration returns the restore that created an account.
func (t Table) Restoration(as cluster.User) (Restoration, bool) {
	i := slices.IndexFunc(t.Restores, func(r Restoration) bool { return r.As == as })
	if i < 0 {
		return Restoration{}, false
	}
	return t.Restores[i], true
}

// Forget drops the restore that created an account, because the account has been removed.
func (t *Table) Forget(as cluster.User) {
	if _, ok := t.Restoration(as); ok {
		t.Restores = append([]Restoration(nil), slices.DeleteFunc(slices.Clone(t.Restores), func(r Restoration) bool { return r.As == as })...)
	}
}

// Digest adds the table to d. An empty table adds nothing, because older builds have none.
func (t *Table) Digest(d *cluster.Digest) {
	if !reflect.ValueOf(*t).IsZero() {
		d.Row("course").Value(t)
	}
}
