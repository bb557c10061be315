package catalogue

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of this table, all since level 6.
const (
	KindPut      cluster.Kind = 800
	KindHold     cluster.Kind = 801
	KindSetTerms cluster.Kind = 802
)

// Bounds of the table.
const (
	MaxModels = 3000
	MaxOfOne  = 30 // that one participant owns or has asked for
	MaxLink   = 1000
)

// Put writes a row, or with Drop removes it. It is refused, with Conflict, unless Model.Version is the
// row's, 0 for one that is not there.
type Put struct {
	Model Model `cbor:"1,keyasint"`
	Drop  bool  `cbor:"2,keyasint,omitempty"`
	Deed  Deed  `cbor:"3,keyasint,omitempty"`
}

// Deed is what a person did by a Put: an index into Deeds.
type Deed uint8

// The deeds.
const (
	Noted Deed = iota
	Fetched
	Cancelled
	Verified
	Removed
	Shared
	Accepted
	Stored
)

// Deeds are their words in the audit.
func Deeds() []string {
	return []string{
		"updated the model %s", "requested the model %s", "cancelled the download of %s", "started verifying the model %s", "removed the model %s",
		"shared the model %s with everyone", "accepted the model %s as is", "included the model %s in backups",
	}
}

// Hold notes what a machine has.
type Hold struct{ Holding }

// SetTerms replaces the workshop's terms.
type SetTerms struct{ Terms }

// Kind of Put.
func (Put) Kind() cluster.Kind { return KindPut }

// Kind of Hold.
func (Hold) Kind() cluster.Kind { return KindHold }

// Kind of SetTerms.
func (SetTerms) Kind() cluster.Kind { return KindSetTerms }

// Table holds the rows. The zero value is empty. Its lists are replaced, never changed, so a copy of it
// can be read without a lock.
type Table struct {
	models   []Model
	holdings []Holding
	terms    Terms
}

// Models are the rows. They must not be changed.
func (t *Table) Models() []Model { return t.models }

// Holdings are those of all machines that have not left. They must not be changed.
func (t *Table) Holdings() []Holding { return t.holdings }

// Terms are the workshop's.
func (t *Table) Terms() Terms { return t.terms }

// Model returns a row; one that is not there has nothing but its ID.
func (t *Table) Model(id ID) Model {
	for i := range t.models {
		if t.models[i].ID == id {
			return t.models[i]
		}
	}
	return Model{ID: id}
}

// Loaded is what a name in somebody's workflow means now. Size and digest are those of the files that jobs
// load, and empty if machines have different ones; link and licence are left out if they are another file's.
func (t *Table) Loaded(u cluster.User, name string) (m Model) {
	meant := func(id ID) bool { return id.Name == name && (id.Owner == "" || id.Owner == u) }
	if i := slices.IndexFunc(t.models, func(m Model) bool { return meant(m.ID) && (m.AskedBy == "" || m.Wanted != 0) }); i >= 0 {
		m = t.models[i]
	}
	var first Copy
	for _, h := range t.holdings {
		for _, c := range h.Copies {
			if !meant(c.ID) || c.SHA256 == "" || m.Judge(c) != "" {
				continue
			}
			if first = cmp.Or(first, c); first.SHA256 != c.SHA256 {
				return Model{ID: c.ID}
			}
		}
	}
	if first.SHA256 == "" {
		return m
	}
	if m.SHA256 != "" && m.SHA256 != first.SHA256 {
		m = Model{}
	}
	m.ID, m.Size, m.SHA256 = first.ID, first.Size, first.SHA256
	return m
}

// Wanted reports whether machines are to fetch a model that jobs name so.
func (t *Table) Wanted(inJobs string) bool {
	return slices.ContainsFunc(t.models, func(m Model) bool { return m.Wanted != 0 && m.Matches(inJobs) })
}

// Outdated names, as jobs do, the wanted models of which a machine has other bytes. The machine itself
// learns of that a moment later: too late for a job that comes right after new weights under an old name.
func (t *Table) Outdated(n cluster.NodeID) (out []string) {
	at := slices.IndexFunc(t.holdings, func(h Holding) bool { return h.Node == n })
	for i := range t.models {
		if m := &t.models[i]; at >= 0 && m.Wanted != 0 {
			if c, has := t.holdings[at].Copy(m.ID); has && m.Judge(c) != "" {
				out = append(out, m.InJobs())
			}
		}
	}
	return out
}

// Owned is how many bytes somebody's own models take.
func (t *Table) Owned(u cluster.User) (n int64) {
	for i := range t.models {
		if t.models[i].Owner == u {
			n += t.models[i].Size
		}
	}
	return n
}

// Refs lists the blobs of models that are kept.
func (t *Table) Refs() (out []cluster.Ref) {
	for i := range t.models {
		if t.models[i].Kept {
			out = append(out, t.models[i].SHA256)
		}
	}
	return out
}

var country = regexp.MustCompile(`^([A-Z]{2})?$`)

// Plan checks a command without touching the table and returns the change to make, which cannot fail.
func (t *Table) Plan(cmd cluster.Command) (func(), error) {
	switch c := cmd.(type) {
	case *Put:
		return func() { t.put(c) }, t.check(c)
	case *Hold:
		return func() { t.hold(c.Holding) }, c.Check()
	case *SetTerms:
		if !country.MatchString(c.Country) || c.Rate != 0 && c.Rate < 1e6 {
			return nil, cluster.Errorf(cluster.Invalid, "The country must be a two-letter code such as DE, and any speed limit must be at least 1 MB/s.")
		}
		return func() { t.terms = c.Terms }, nil
	}
	return nil, cluster.Errorf(cluster.Internal, "not a model catalogue command")
}

func (t *Table) check(c *Put) error {
	m, theirs := &c.Model, 0
	for i := range t.models {
		if o := &t.models[i]; m.AskedBy != "" && o.AskedBy == m.AskedBy && (o.Owner != "" || o.Wanted == 0) {
			theirs++
		}
	}
	switch {
	case m.Version != t.Model(m.ID).Version:
		return cluster.Errorf(cluster.Conflict, "%s was changed by someone else at the same time. Try again.", m.Name)
	case m.Size < 0 || m.Size > MaxSize || (m.SHA256 != "" || m.Kept) && !m.SHA256.Valid() || len(m.Link) > MaxLink || c.Deed > Stored:
		return cluster.Errorf(cluster.Invalid, "The model's size, link or SHA-256 checksum is invalid. A SHA-256 checksum is 64 hexadecimal characters.")
	case len(m.Sources) > MaxSources || slices.ContainsFunc(m.Sources, func(s Source) bool { return !s.valid() }):
		return cluster.Errorf(cluster.Invalid, "A template's link or SHA-256 checksum for %s is invalid.", m.Name)
	case m.Version == 0 && (theirs >= MaxOfOne && c.Deed != Shared || len(t.models) >= MaxModels):
		return cluster.Errorf(cluster.Quota, "The limit on models and model requests has been reached. Remove one you no longer need.")
	}
	return m.Check()
}

func (t *Table) put(c *Put) {
	m := c.Model
	m.Version++
	if t.models = without(t.models, func(o Model) bool { return o.ID == m.ID }); !c.Drop {
		t.models = append(t.models, m)
	}
}

func (t *Table) hold(h Holding) {
	t.holdings = without(t.holdings, func(o Holding) bool { return o.Node == h.Node })
	if len(h.Copies)+len(h.Failed) > 0 || h.Node == SharedVolume && h.Volume.Capacity > 0 {
		t.holdings = append(t.holdings, h)
	}
	for _, m := range t.models {
		if !slices.Contains(m.Remove, h.Node) {
			continue
		}
		if _, has := h.Copy(m.ID); !has { // a file that somebody puts there later is not meant
			m.Remove = without(m.Remove, func(n cluster.NodeID) bool { return n == h.Node })
			t.put(&Put{Model: m})
		}
	}
}

// Left forgets what a machine had.
func (t *Table) Left(n cluster.NodeID) { t.hold(Holding{Node: n}) }

// Clear forgets somebody's own models.
func (t *Table) Clear(u cluster.User) {
	t.models = without(t.models, func(m Model) bool { return m.Owner == u && u != "" })
}

// without is a new list, nil if it is empty.
func without[T any](list []T, goes func(T) bool) (out []T) {
	for _, v := range list {
		if !goes(v) {
			out = append(out, v)
		}
	}
	return out
}

// Snapshot is the whole table as values.
type Snapshot struct {
	Models   []Model   `cbor:"1,keyasint,omitempty"`
	Holdings []Holding `cbor:"2,keyasint,omitempty"`
	Terms    Terms     `cbor:"3,keyasint,omitzero"`
}

// Snapshot copies the table.
func (t *Table) Snapshot() Snapshot { return Snapshot{t.models, t.holdings, t.terms} }

// Restore makes a table from a snapshot.
func Restore(s Snapshot) *Table { return &Table{s.Models, s.Holdings, s.Terms} }

// Digest adds everything to d. An empty table adds nothing: older builds have none.
func (t *Table) Digest(d *cluster.Digest) {
	if len(t.models)+len(t.holdings) > 0 || t.terms != (Terms{}) {
		d.Row("catalogue").Value(t.Snapshot())
	}
}
