package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Scope says what a pause holds up: "all", "user/NAME" or "worker/ID".
type Scope string

// PauseAll holds up everything.
const PauseAll Scope = "all"

// PauseUser holds up one user's jobs.
func PauseUser(u cluster.User) Scope { return Scope("user/" + string(u)) }

// PauseWorker keeps one worker from new jobs.
func PauseWorker(w cluster.WorkerID) Scope { return Scope("worker/" + string(w)) }

func (s Scope) valid() bool {
	kind, name, named := strings.Cut(string(s), "/")
	return s == PauseAll || named && (kind == "user" || kind == "worker") && name != "" && len(s) <= maxNodeText
}

// Pause is one thing that is held up. Running jobs go on to their end.
type Pause struct {
	Scope Scope  `cbor:"1,keyasint" json:"scope"`
	At    int64  `cbor:"2,keyasint" json:"at"` // table milliseconds
	Actor string `cbor:"3,keyasint" json:"actor"`
	Why   string `cbor:"4,keyasint,omitempty" json:"why,omitempty"`
}

// The kinds of settings.
const (
	KindSetMode       cluster.Kind = 20
	KindSetPause      cluster.Kind = 21
	KindSetInstructor cluster.Kind = 22
)

// SetMode chooses the rule by which waiting jobs are ordered. What the modes
// are called is policy's: the table keeps the word.
type SetMode struct {
	Mode string `cbor:"1,keyasint"`
}

// SetPause holds something up, or lets it go again with Undo. Resuming "all"
// leaves the pauses of single users and workers.
type SetPause struct {
	Scope Scope  `cbor:"1,keyasint"`
	Undo  bool   `cbor:"2,keyasint,omitempty"`
	Why   string `cbor:"3,keyasint,omitempty"`
}

// SetInstructor keeps the bcrypt hash of the password with which the
// instructor signs in at any gateway. With IfAbsent one that stands is kept.
type SetInstructor struct {
	Hash     string `cbor:"1,keyasint"`
	IfAbsent bool   `cbor:"2,keyasint,omitempty"`
}

// Kind of SetInstructor.
func (SetInstructor) Kind() cluster.Kind { return KindSetInstructor }

// Kind of SetMode.
func (SetMode) Kind() cluster.Kind { return KindSetMode }

// Kind of SetPause.
func (SetPause) Kind() cluster.Kind { return KindSetPause }

// Bounds of the settings.
const (
	maxPauses      = 500
	MaxPauseReason = 200 // bytes
)

// Settings are the workshop's own, the same for all nodes.
type Settings struct {
	Mode   string  `cbor:"1,keyasint,omitempty" json:"mode"` // "" = the policy's first
	Pauses []Pause `cbor:"2,keyasint,omitempty" json:"pauses"`
	// Instructor is a password's hash: it is shown to nobody.
	Instructor string `cbor:"3,keyasint,omitempty" json:"-"`

	Class  *Class  `cbor:"4,keyasint,omitempty" json:"class,omitempty"` // nil = everybody runs freely
	Quotas []Quota `cbor:"5,keyasint,omitempty" json:"quotas,omitempty"`
	Boosts []Boost `cbor:"6,keyasint,omitempty" json:"boosts,omitempty"` // those whose time is over may stand here still

	Options []Option `cbor:"7,keyasint,omitempty" json:"options,omitempty"` // by key

	FreedAt int64 `cbor:"8,keyasint,omitempty" json:"-"` // table milliseconds of the last FreeSpace
	// RestoredAt is when these tables replaced newer ones, in milliseconds; 0 once the files of those
	// have been given up. A restore writes it into a snapshot of any level. Older builds drop it, so it
	// is not in the digest, and no command may depend on it.
	RestoredAt int64 `cbor:"9,keyasint,omitempty" json:"-"`

	Imported []string `cbor:"10,keyasint,omitempty" json:"-"` // sorted; see RecordImport
}

func (s *Settings) plan(cmd cluster.Command, now int64, actor string) (func() any, error) {
	switch c := cmd.(type) {
	case *SetOption:
		return s.planOption(c, now, actor)
	case *RecordImport:
		return s.planImport(c)
	case *FreeSpace:
		return func() any {
			if s.FreedAt = now; c.User == "" {
				s.RestoredAt = 0
			}
			return nil
		}, nil
	case *SetMode:
		if c.Mode == "" || len(c.Mode) > maxNodeText {
			return nil, cluster.Errorf(cluster.Invalid, "a queue mode is required")
		}
		return func() any { s.Mode = c.Mode; return nil }, nil
	case *SetInstructor:
		if c.Hash == "" || len(c.Hash) > maxNodeText {
			return nil, cluster.Errorf(cluster.Invalid, "invalid password hash")
		}
		return func() any {
			if !c.IfAbsent || s.Instructor == "" {
				s.Instructor = c.Hash
			}
			return nil
		}, nil
	case *SetPause:
		at, paused := slices.BinarySearchFunc(s.Pauses, c.Scope, func(p Pause, scope Scope) int { return cmp.Compare(p.Scope, scope) })
		switch {
		case !c.Scope.valid():
			return nil, cluster.Errorf(cluster.Invalid, "cannot pause %q: use all, user/NAME or worker/ID", c.Scope)
		case c.Undo && !paused:
			return func() any { return nil }, nil
		case !c.Undo && !paused && len(s.Pauses) >= maxPauses:
			return nil, cluster.Errorf(cluster.Quota, "at most %d users and GPUs can be paused at a time: resume one first", maxPauses)
		}
		return func() any {
			if c.Undo {
				s.Pauses = slices.Delete(slices.Clone(s.Pauses), at, at+1)
				return nil
			}
			p := Pause{Scope: c.Scope, At: now, Actor: actor, Why: cluster.Clip(c.Why, MaxPauseReason)}
			if paused {
				s.Pauses = slices.Clone(s.Pauses)
				s.Pauses[at] = p
				return nil
			}
			s.Pauses = slices.Insert(slices.Clone(s.Pauses), at, p)
			return nil
		}, nil
	}
	return s.planClass(cmd, now, actor)
}

func (s *Settings) digest(d *cluster.Digest) {
	d.Row("settings").Text(s.Mode).Text(s.Instructor)
	s.digestClass(d)
	if s.FreedAt != 0 {
		d.Row("freed").Int(s.FreedAt)
	}
	for _, item := range s.Imported {
		d.Row("imported").Text(item)
	}
	for _, o := range s.Options {
		d.Row("option").Text(o.Key).Text(o.Value).Int(o.At).Text(o.Actor)
	}
	for _, p := range s.Pauses {
		d.Row("pause").Text(string(p.Scope)).Int(p.At).Text(p.Actor).Text(p.Why)
	}
}

// KeepsRolledBackFiles reports whether the files that a restore left unreferenced must stay, so that
// the restore can be undone.
func (s Settings) KeepsRolledBackFiles(now time.Time) bool {
	return s.RestoredAt != 0 && now.Sub(time.UnixMilli(s.RestoredAt)) < 24*time.Hour
}

// Paused returns the pause of a scope.
func (s Settings) Paused(scope Scope) (Pause, bool) {
	i := slices.IndexFunc(s.Pauses, func(p Pause) bool { return p.Scope == scope })
	if i < 0 {
		return Pause{}, false
	}
	return s.Pauses[i], true
}

// Settings returns the workshop's settings.
func (m *Machine) Settings() Settings {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.settings // its list is replaced, never changed
}
