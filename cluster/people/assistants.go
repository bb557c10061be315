package people

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of the commands about assistants, since level 11.
const (
	KindPutAssistant    cluster.Kind = 310
	KindRemoveAssistant cluster.Kind = 311
)

// MaxAssistants is how many assistants a workshop can have.
const MaxAssistants = 20

// Assistant is someone who signs in to the dashboard with limited rights. Assistants are stored apart
// from participants, so code that doesn't know about them finds no account under their usernames.
type Assistant struct {
	Name    cluster.User `cbor:"1,keyasint" json:"name"`
	Title   string       `cbor:"2,keyasint" json:"title"` // display name, unique among assistants
	Hash    string       `cbor:"3,keyasint" json:"-"`
	Changed int64        `cbor:"4,keyasint" json:"changed"` // when the password was set
}

// PutAssistant adds an assistant if New is set, and otherwise replaces their password and card.
type PutAssistant struct {
	Name  cluster.User `cbor:"1,keyasint"`
	Hash  string       `cbor:"2,keyasint"`
	Card  Pass         `cbor:"3,keyasint"`
	New   bool         `cbor:"4,keyasint,omitempty"`
	Title string       `cbor:"5,keyasint,omitempty"` // only read with New
}

// RemoveAssistant deletes an assistant's account, card and sessions.
type RemoveAssistant struct {
	Name cluster.User `cbor:"1,keyasint"`
}

// Kind of PutAssistant.
func (PutAssistant) Kind() cluster.Kind { return KindPutAssistant }

// Kind of RemoveAssistant.
func (RemoveAssistant) Kind() cluster.Kind { return KindRemoveAssistant }

// Assistant finds an assistant by username, ignoring letter case.
func (t *Table) Assistant(u cluster.User) (Assistant, bool) {
	a, ok := t.assistants[folded(u)]
	return a, ok && u.Valid()
}

// Assistants returns all assistants, sorted by username.
func (t *Table) Assistants() []Assistant {
	return slices.SortedFunc(maps.Values(t.assistants), func(a, b Assistant) int { return cmp.Compare(a.Name, b.Name) })
}

// Taken reports whether an assistant or a current or removed participant has a username, ignoring letter case.
func (t *Table) Taken(u cluster.User) bool {
	names := slices.AppendSeq(slices.Collect(maps.Keys(t.rows)), maps.Keys(t.gone))
	_, assistant := t.Assistant(u)
	return assistant || slices.ContainsFunc(names, func(name cluster.User) bool { return folded(name) == folded(u) })
}

func folded(u cluster.User) string { return strings.ToLower(string(u)) }

// refuseAssistantName keeps a participant from getting an assistant's username.
func (t *Table) refuseAssistantName(u cluster.User) error {
	if _, ok := t.Assistant(u); ok {
		return cluster.Errorf(cluster.Conflict, "%s is an assistant's username. Choose another one.", u)
	}
	return nil
}

func (t *Table) findAssistant(u cluster.User) (Assistant, error) {
	a, ok := t.Assistant(u)
	if !ok {
		return a, cluster.Errorf(cluster.NotFound, "There is no assistant with the username %.64q.", u)
	}
	return a, nil
}

func (t *Table) newAssistant(u cluster.User, displayName string) (Assistant, error) {
	title, err := checkTitle(displayName)
	switch {
	case err != nil:
	case title == "" || strings.ContainsAny(title, "/@"): // these separate the parts of an actor's name
		err = cluster.Errorf(cluster.Invalid, "Enter the assistant's name, without / or @.")
	case !u.Valid():
		err = cluster.Errorf(cluster.Invalid, "a username must be 1 to 64 letters, digits, '-', '_' or '.'")
	case slices.ContainsFunc(t.Assistants(), func(a Assistant) bool { return a.Title == title }):
		err = cluster.Errorf(cluster.Conflict, "%s is already an assistant.", title)
	case t.Taken(u):
		err = cluster.Errorf(cluster.Conflict, "The username %s is taken. Choose another one.", u)
	case len(t.assistants) >= MaxAssistants:
		err = cluster.Errorf(cluster.Quota, "A workshop can have up to %d assistants. Remove one first.", MaxAssistants)
	}
	return Assistant{Name: u, Title: title}, err
}

func (c *PutAssistant) plan(t *Table, now int64) (func() any, error) {
	a, err := t.findAssistant(c.Name)
	if c.New {
		a, err = t.newAssistant(c.Name, c.Title)
	}
	if err != nil {
		return nil, err
	}
	if c.Hash == "" || len(c.Hash) > maxHash || !c.Card.valid() || c.Card.Kind != Card || c.Card.Until <= now || c.Card.Left < 1 {
		return nil, cluster.Errorf(cluster.Invalid, "invalid sign-in card")
	}
	return func() any {
		a.Hash, a.Changed = c.Hash, now
		t.assistants[folded(a.Name)] = a
		t.row(a.Name, now).Given = []Pass{c.Card}
		return nil
	}, nil
}

func (c *RemoveAssistant) plan(t *Table, _ int64) (func() any, error) {
	a, err := t.findAssistant(c.Name)
	if err != nil {
		return nil, err
	}
	return func() any {
		delete(t.assistants, folded(a.Name))
		delete(t.passes, a.Name)
		return nil
	}, nil
}
