// Package people is the table of those who may sign in: their names, the
// bcrypt hash of their password, whether they are let in, and which of the
// passes that stand for a password count. It never holds a password, nor what
// could be shown in place of one. It refuses names that could not be a folder of
// the site.
package people

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of this table.
const (
	KindPut     cluster.Kind = 300
	KindDisable cluster.Kind = 301
)

// Person is one row. Times are table milliseconds.
type Person struct {
	Name     cluster.User `cbor:"1,keyasint" json:"name"`
	Hash     string       `cbor:"2,keyasint" json:"-"` // bcrypt, or another form an htpasswd file may hold
	Disabled bool         `cbor:"3,keyasint" json:"disabled"`
	Created  int64        `cbor:"4,keyasint" json:"created"`
	Changed  int64        `cbor:"5,keyasint" json:"changed"`
	Visited  int64        `cbor:"6,keyasint" json:"visited"`                   // first opened their ComfyUI, 0 = never
	Title    string       `cbor:"7,keyasint,omitempty" json:"title,omitempty"` // how people call them: "Mara Lindqvist"
	Given    string       `cbor:"8,keyasint,omitempty" json:"-"`               // the hash that a node's settings gave last, "" = none did
	SignedIn int64        `cbor:"9,keyasint,omitempty" json:"-"`               // first opened any page, 0 = never or not recorded
}

// Called is how people call them.
func (p Person) Called() string { return cmp.Or(p.Title, string(p.Name)) }

// Put adds a person or replaces their hash. With IfAbsent an existing person
// is left alone and Conflict is returned; with IfPresent an unknown one is
// NotFound.
type Put struct {
	Name      cluster.User `cbor:"1,keyasint"`
	Hash      string       `cbor:"2,keyasint"`
	IfAbsent  bool         `cbor:"3,keyasint,omitempty"`
	IfPresent bool         `cbor:"4,keyasint,omitempty"`
}

// Disable shuts a person out, or lets them in again with Undo. Their work stays.
type Disable struct {
	Name cluster.User `cbor:"1,keyasint"`
	Undo bool         `cbor:"2,keyasint,omitempty"`
}

// Visit notes that a person opened their ComfyUI for the first time.
type Visit struct {
	Name cluster.User `cbor:"1,keyasint"`
}

// Call says how people call a person, since level 6. Title "" is their sign-in name.
type Call struct {
	Name  cluster.User `cbor:"1,keyasint"`
	Title string       `cbor:"2,keyasint,omitempty"`
}

// Given notes the hash of the password that a node's settings gave for a person, since
// level 6. Other nodes with the same settings then leave a password alone that was changed.
type Given struct {
	Name cluster.User `cbor:"1,keyasint"`
	Hash string       `cbor:"2,keyasint"`
}

// The kinds of Visit, Call and Given.
const (
	KindVisit cluster.Kind = 302
	KindCall  cluster.Kind = 306
	KindGiven cluster.Kind = 309
)

// Kind of Call.
func (Call) Kind() cluster.Kind { return KindCall }

// Kind of Given.
func (Given) Kind() cluster.Kind { return KindGiven }

// Kind of Put.
func (Put) Kind() cluster.Kind { return KindPut }

// Kind of Disable.
func (Disable) Kind() cluster.Kind { return KindDisable }

// Kind of Visit.
func (Visit) Kind() cluster.Kind { return KindVisit }

// Table holds the rows. Not safe for concurrent use: state.Machine locks.
type Table struct {
	rows   map[cluster.User]*Person
	passes map[cluster.User]*Passes
	gone   map[cluster.User]Person // see Remove

	assistants map[string]Assistant // by lower-case username
}

// New returns an empty table.
func New() *Table {
	return &Table{rows: map[cluster.User]*Person{}, passes: map[cluster.User]*Passes{}, gone: map[cluster.User]Person{}, assistants: map[string]Assistant{}}
}

// Person returns one row.
func (t *Table) Person(u cluster.User) (Person, bool) {
	p, ok := t.rows[u]
	if !ok {
		return Person{}, false
	}
	return *p, true
}

// People returns all rows by name.
func (t *Table) People() []Person {
	out := make([]Person, 0, len(t.rows))
	for _, p := range t.rows {
		out = append(out, *p)
	}
	slices.SortFunc(out, func(a, b Person) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// Bounds of what is stored of a person, in bytes.
const (
	maxHash  = 256
	maxTitle = 80
)

// Plan checks a command without touching the table and returns the change to
// make, which cannot fail. A command of another table gives nil.
func (t *Table) Plan(cmd cluster.Command, now int64) (func() any, error) {
	if c, ours := cmd.(interface {
		plan(t *Table, now int64) (func() any, error)
	}); ours {
		return c.plan(t, now)
	}
	return nil, nil
}

func (c *Disable) plan(t *Table, now int64) (func() any, error) {
	p, ok := t.rows[c.Name]
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	}
	return func() any {
		p.Disabled, p.Changed = !c.Undo, now
		t.endCard(c.Name)
		return nil
	}, nil
}

func (c *Given) plan(t *Table, _ int64) (func() any, error) {
	p, ok := t.rows[c.Name]
	if !ok || len(c.Hash) > maxHash {
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	}
	return func() any { p.Given = c.Hash; return nil }, nil
}

func (c *Visit) plan(t *Table, now int64) (func() any, error) {
	p, ok := t.rows[c.Name]
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	}
	return func() any {
		if p.Visited == 0 {
			p.Visited = now
		}
		return nil
	}, nil
}

func (c *Call) plan(t *Table, _ int64) (func() any, error) {
	p, ok := t.rows[c.Name]
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	}
	title, err := checkTitle(c.Title)
	return func() any { p.Title = title; return nil }, err // Changed is of who may come in
}

// checkTitle is a full name as it is kept.
func checkTitle(said string) (title string, err error) {
	title = strings.Join(strings.Fields(said), " ")
	if len(title) > maxTitle || !utf8.ValidString(title) || strings.ContainsFunc(title, unicode.IsControl) {
		return "", cluster.Errorf(cluster.Invalid, "a display name can be at most %d characters long (fewer with accents or emoji)", maxTitle)
	}
	return title, nil
}

func (c *Put) plan(t *Table, now int64) (func() any, error) {
	if !c.Name.Valid() {
		return nil, cluster.Errorf(cluster.Invalid, "a username must be 1 to 64 letters, digits, '-', '_' or '.'")
	}
	if c.Hash == "" || len(c.Hash) > maxHash {
		return nil, cluster.Errorf(cluster.Invalid, "invalid password hash")
	}
	if err := t.refuseAssistantName(c.Name); err != nil {
		return nil, err
	}
	old, exists := t.rows[c.Name]
	if exists && c.IfAbsent {
		return nil, cluster.Errorf(cluster.Conflict, "user %q already exists", c.Name)
	}
	if !exists && c.IfPresent {
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	}
	return func() any {
		p := old
		if !exists {
			p = t.enter(c.Name, now)
		}
		p.Hash, p.Changed = c.Hash, now
		t.endCard(c.Name)
		return nil
	}, nil
}

// Snapshot is the whole table by name.
type Snapshot struct {
	Rows   []Person `cbor:"1,keyasint"`
	Passes []Passes `cbor:"2,keyasint,omitempty"`
	Gone   []Person `cbor:"3,keyasint,omitempty"`

	Assistants []Assistant `cbor:"4,keyasint,omitempty"`
}

// Snapshot copies the table.
func (t *Table) Snapshot() Snapshot {
	return Snapshot{Rows: t.People(), Passes: t.passRows(), Gone: t.goneRows(), Assistants: t.Assistants()}
}

// Restore makes a table from a snapshot.
func Restore(s Snapshot) *Table {
	t := New()
	for _, p := range s.Rows {
		t.rows[p.Name] = &p
	}
	for _, r := range s.Passes {
		t.passes[r.User] = &r
	}
	for _, p := range s.Gone {
		t.gone[p.Name] = p
	}
	for _, a := range s.Assistants {
		t.assistants[folded(a.Name)] = a
	}
	return t
}
