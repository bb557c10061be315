package course

import (
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of this table's commands, all since data format 11.
const (
	KindEdit cluster.Kind = 1200 + iota
	KindEnd
	KindResume
	KindArchive
	KindRestore
	KindRestorePart
	KindReport
)

// Limits.
const (
	MaxTitle      = 80  // characters
	MaxAccessDays = 366 // of download-only access, counted from today
	maxProblem    = 500 // bytes
)

// Edit changes the fields that are not nil.
type Edit struct {
	Title *string `cbor:"1,keyasint,omitempty" json:"title,omitempty"`
	Start *string `cbor:"2,keyasint,omitempty" json:"start,omitempty"`
	End   *string `cbor:"3,keyasint,omitempty" json:"end,omitempty"`
}

// End begins the download-only period, or changes how long it lasts. An Until in the past means now.
type End struct {
	Until int64          `cbor:"1,keyasint"`
	Staff []cluster.User `cbor:"2,keyasint,omitempty"`
	// IfEnded refuses to end a running course. A late change of date must not end the next course.
	IfEnded bool `cbor:"3,keyasint,omitempty"`
}

// Resume undoes End.
type Resume struct{}

// Archive removes the participants and begins the next course. It is refused unless the course is
// due and Fingerprint still matches their work. The table sets the course's details, number and time.
type Archive struct {
	Course      Archived `cbor:"1,keyasint"`
	Fingerprint string   `cbor:"2,keyasint"`
}

// Restore creates the account As for an archived participant. Their work follows in RestoreParts.
type Restore struct {
	Course int64        `cbor:"1,keyasint"`
	User   cluster.User `cbor:"2,keyasint"`
	As     cluster.User `cbor:"3,keyasint"`
}

// RestorePart adds some of a participant's work to the account that Restore created at the time At.
// It replaces nothing, so an interrupted restore can start again from its first part.
type RestorePart struct {
	As   cluster.User `cbor:"1,keyasint"`
	At   int64        `cbor:"2,keyasint"`
	Work Work         `cbor:"3,keyasint"`
	Last bool         `cbor:"4,keyasint,omitempty"`
	Lost int64        `cbor:"5,keyasint,omitempty"` // see Restoration
}

// Report records why restoring the account As failed or, without As, why archiving did.
type Report struct {
	As      cluster.User `cbor:"1,keyasint,omitempty"`
	Problem string       `cbor:"2,keyasint,omitempty"`
}

// Kind of Edit.
func (Edit) Kind() cluster.Kind { return KindEdit }

// Kind of End.
func (End) Kind() cluster.Kind { return KindEnd }

// Kind of Resume.
func (Resume) Kind() cluster.Kind { return KindResume }

// Kind of Archive.
func (Archive) Kind() cluster.Kind { return KindArchive }

// Kind of Restore.
func (Restore) Kind() cluster.Kind { return KindRestore }

// Kind of RestorePart.
func (RestorePart) Kind() cluster.Kind { return KindRestorePart }

// Kind of Report.
func (Report) Kind() cluster.Kind { return KindReport }

// After returns the table as a command would leave it, or the reason for refusing the command.
func (t Table) After(cmd cluster.Command, now int64) (Table, error) {
	c, ok := cmd.(interface {
		apply(t *Table, now int64) error
	})
	if !ok {
		return t, cluster.Errorf(cluster.Internal, "not a course command")
	}
	err := c.apply(&t, now)
	return t, err
}

var errRunning = cluster.Errorf(cluster.Conflict, "The course hasn't ended.")

func (c *Edit) apply(t *Table, _ int64) error {
	if c.Title != nil {
		t.Title = strings.Join(strings.Fields(*c.Title), " ")
	}
	if c.Start != nil {
		t.Start = *c.Start
	}
	if c.End != nil {
		t.End = *c.End
	}
	if utf8.RuneCountInString(t.Title) > MaxTitle || strings.ContainsFunc(t.Title, unicode.IsControl) || strings.ContainsFunc(t.Title, cluster.IsDirectionOverride) {
		return cluster.Errorf(cluster.Invalid, "A course title must be one line of up to %d characters.", MaxTitle)
	}
	for _, day := range []string{t.Start, t.End} {
		if _, err := time.Parse(time.DateOnly, day); day != "" && err != nil {
			return cluster.Errorf(cluster.Invalid, "%.40q isn't a valid date. Use a format such as 2027-01-18.", day)
		}
	}
	if t.End != "" && t.End < t.Start {
		return cluster.Errorf(cluster.Invalid, "The end date (%s) is before the start date (%s).", t.End, t.Start)
	}
	return nil
}

func (c *End) apply(t *Table, now int64) error {
	if c.Until > now+(MaxAccessDays+1)*(24*time.Hour).Milliseconds() { // the last day counts in full
		return cluster.Errorf(cluster.Invalid, "Download access can last up to %d days from today. You can extend it later.", MaxAccessDays)
	}
	if !t.HasEnded() {
		if c.IfEnded {
			return errRunning
		}
		t.Ending = Ending{At: now, Staff: c.Staff}
	}
	t.Ending.Until, t.Ending.Problem = max(c.Until, now), ""
	return nil
}

func (*Resume) apply(t *Table, _ int64) error {
	if !t.HasEnded() {
		return errRunning
	}
	t.Ending = Ending{}
	return nil
}

func (c *Archive) apply(t *Table, now int64) error {
	if !t.Due(now) {
		return cluster.Errorf(cluster.Stale, "the course is not due to be archived")
	}
	archived := c.Course
	if archived.Backup == "" || archived.Key == "" {
		return cluster.Errorf(cluster.Invalid, "a course can't be archived without a backup")
	}
	archived.Details, archived.Number, archived.At = t.Details, int64(len(t.Archives))+1, now
	*t = Table{Since: now, Archives: append(slices.Clone(t.Archives), archived), Defaults: t.Defaults, FormerDefaults: t.FormerDefaults}
	return nil
}

func (c *Restore) apply(t *Table, now int64) error {
	if _, _, err := t.Find(c.Course, c.User); err != nil {
		return err
	}
	for _, r := range t.Restores {
		if r.Course == c.Course && r.User == c.User {
			return cluster.Errorf(cluster.Conflict, "%s has already been restored as %s.", c.User, r.As)
		}
	}
	if !c.As.Valid() {
		return cluster.Errorf(cluster.Invalid, "A username must be 1 to 64 letters, digits, '-', '_' or '.'.")
	}
	t.Restores = append(slices.Clone(t.Restores), Restoration{Course: c.Course, User: c.User, As: c.As, At: now})
	return nil
}

// unfinished returns the restore of an account that is still in progress, ready to be changed.
func (t *Table) unfinished(as cluster.User) *Restoration {
	i := slices.IndexFunc(t.Restores, func(r Restoration) bool { return r.As == as && !r.Done })
	if i < 0 {
		return nil
	}
	t.Restores = slices.Clone(t.Restores)
	return &t.Restores[i]
}

var errNotRestoring = cluster.Errorf(cluster.Stale, "this account is not being restored")

func (c *RestorePart) apply(t *Table, _ int64) error {
	r := t.unfinished(c.As)
	if r == nil || r.At != c.At {
		return errNotRestoring
	}
	r.Done, r.Lost, r.Problem = c.Last, c.Lost, ""
	return nil
}

func (c *Report) apply(t *Table, now int64) error {
	problem := cluster.Clip(c.Problem, maxProblem)
	if c.As == "" {
		if !t.Due(now) {
			return cluster.Errorf(cluster.Stale, "the course is not due to be archived")
		}
		t.Ending.Problem = problem
		return nil
	}
	r := t.unfinished(c.As)
	if r == nil {
		return errNotRestoring
	}
	r.Problem = problem
	return nil
}
