package catalogue

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// MaxSources is how many different sources are kept for one model.
const MaxSources = 16

// Source holds templates' description of a model file, and the details of the file at their link.
type Source struct {
	Template string      `cbor:"1,keyasint,omitempty"` // the first one that says so
	Link     string      `cbor:"2,keyasint,omitempty"`
	Declared cluster.Ref `cbor:"3,keyasint,omitempty"` // the template's own checksum
	Size     int64       `cbor:"4,keyasint,omitempty"` // of the file at Link; 0 until it has answered
	Found    cluster.Ref `cbor:"5,keyasint,omitempty"` // the checksum that Link gives, or that of a download
	// Overruled is set once the instructor has chosen the model's file, whatever this source says.
	Overruled bool `cbor:"6,keyasint,omitempty"`
	// NeedsProof is set if Link must be shown to have the model's file. Sources from before level 13 lack it,
	// so that an upgrade doesn't block templates whose links can't be compared.
	NeedsProof bool `cbor:"7,keyasint,omitempty"`
}

// SameAs reports whether two sources give the same link and checksum.
func (s Source) SameAs(o Source) bool { return s.Link == o.Link && s.Declared == o.Declared }

func (s Source) valid() bool {
	return len(s.Link) <= MaxLink && s.Size >= 0 && s.Size <= MaxSize && (s.Declared == "" || s.Declared.Valid()) && (s.Found == "" || s.Found.Valid())
}

// content holds the known size and digest of a file.
type content struct {
	size   int64
	sha256 cluster.Ref
}

// differs reports whether two files are known to be different.
func (a content) differs(b content) bool {
	return a.size > 0 && b.size > 0 && a.size != b.size || a.sha256 != "" && b.sha256 != "" && a.sha256 != b.sha256
}

// Differs reports whether a copy is known not to be the model's file.
func (m *Model) Differs(c Copy) bool {
	return content{m.Size, m.SHA256}.differs(content{c.Size, c.SHA256})
}

// ToCompare lists the sources that may mean another file than the model's own link does.
func (m *Model) ToCompare() []Source {
	return without(m.Sources, func(s Source) bool { return s.Overruled || m.describes(s) })
}

// describes reports whether the model's own facts are those of a source's link.
func (m *Model) describes(s Source) bool {
	return s.Link == m.Link && s.Declared == "" && m.Witness != ByTemplate
}

// Unconfirmed names a template whose link has not given a checksum to compare with the model's, or "".
func (m *Model) Unconfirmed() string {
	for _, s := range m.ToCompare() {
		if s.Declared == "" && s.Found == "" && s.Link != m.Link {
			return s.Template
		}
	}
	return ""
}

// Overrule records that the instructor has chosen the file for all templates that now name the model.
func (m *Model) Overrule() {
	m.Sources = slices.Clone(m.Sources)
	for i := range m.Sources {
		m.Sources[i].Overruled = true
	}
}

// ConflictKind says who disagrees about a model's file.
type ConflictKind int

// The kinds of conflict.
const (
	NoConflict       ConflictKind = iota
	BetweenTemplates              // Templates has two names
	WithinTemplate                // a template's checksum is not that of the file at its link
	WithCatalogue                 // a template means another file than the one that was chosen earlier
	WithCopy                      // the copies on Nodes are not the expected file
	BetweenMachines               // Nodes has two machines
	Unproven                      // a template has another link, and no checksums show that it is the same file
)

// Conflict describes two different files that claim one name.
type Conflict struct {
	Kind      ConflictKind
	Templates []string
	Nodes     []cluster.NodeID
}

// Conflict compares what templates and machines mean by a model's name. Links to the same bytes do not
// conflict. Neither do copies that are corrupt, being replaced or being removed.
func (m *Model) Conflict(holdings []Holding) Conflict {
	if m.Owner != "" {
		return Conflict{}
	}
	if c := m.sourceConflict(); c.Kind != NoConflict {
		return c
	}
	var nodes, unexpected []cluster.NodeID
	var copies []content
	for _, h := range holdings {
		c, has := h.Copy(m.ID)
		if !has || m.Judge(c) != "" || slices.Contains(m.Remove, h.Node) {
			continue
		}
		if m.AskedBy == "" && m.Differs(c) { // a participant's link has no say until it is approved
			unexpected = append(unexpected, h.Node)
		}
		nodes, copies = append(nodes, h.Node), append(copies, content{c.Size, c.SHA256})
	}
	if len(unexpected) > 0 {
		return Conflict{Kind: WithCopy, Nodes: unexpected}
	}
	if i, j, found := firstDifference(copies); found {
		return Conflict{Kind: BetweenMachines, Nodes: []cluster.NodeID{nodes[i], nodes[j]}}
	}
	return Conflict{}
}

func (m *Model) sourceConflict() Conflict {
	own := content{m.Size, m.SHA256}
	var templates []string
	var files []content
	for _, s := range m.Sources {
		file := m.fileOf(s)
		switch {
		case s.Overruled:
			continue
		case s.Found != "" && s.Declared != "" && s.Declared != s.Found:
			return Conflict{Kind: WithinTemplate, Templates: []string{s.Template}}
		}
		templates, files = append(templates, s.Template), append(files, file)
	}
	if i, j, found := firstDifference(files); found {
		return Conflict{Kind: BetweenTemplates, Templates: []string{templates[i], templates[j]}}
	}
	if i := slices.IndexFunc(files, own.differs); i >= 0 {
		return Conflict{Kind: WithCatalogue, Templates: templates[i : i+1]}
	}
	if unproven := m.UnprovenSources(); len(unproven) > 0 {
		return Conflict{Kind: Unproven, Templates: []string{unproven[0].Template}}
	}
	return Conflict{}
}

// fileOf returns what is known of the file that a source means.
func (m *Model) fileOf(s Source) content {
	if m.describes(s) {
		return content{m.Size, m.SHA256}
	}
	return content{s.Size, cmp.Or(s.Declared, s.Found)}
}

// UnprovenSources lists the sources whose link competes with another source's, and whose checksum is not known to be the model's.
func (m *Model) UnprovenSources() []Source {
	return without(m.Sources, func(s Source) bool {
		competes := slices.ContainsFunc(m.Sources, func(o Source) bool { return o.Link != "" && o.Link != s.Link })
		return s.Overruled || !s.NeedsProof || s.Link == "" || s.Link == m.Link || !competes || m.SHA256 != "" && m.fileOf(s).sha256 == m.SHA256
	})
}

// Disputed lists the sources of a conflict whose workflows would, or might, load another file than they mean.
// A model's only source is never disputed.
func (m *Model) Disputed(holdings []Holding) []Source {
	if len(m.Sources) < 2 || m.sourceConflict().Kind == NoConflict {
		return nil
	}
	var loaded []content
	for _, h := range holdings {
		if c, has := h.Copy(m.ID); has && m.Judge(c) == "" {
			loaded = append(loaded, content{c.Size, c.SHA256})
		}
	}
	if loaded == nil {
		loaded = []content{{m.Size, m.SHA256}}
	}
	unproven := m.UnprovenSources()
	return without(m.Sources, func(s Source) bool {
		file := m.fileOf(s)
		proven := file.sha256 != "" && !slices.ContainsFunc(loaded, func(c content) bool { return c.sha256 != file.sha256 })
		return s.Overruled || proven || !slices.Contains(unproven, s) && !slices.ContainsFunc(loaded, file.differs)
	})
}

func firstDifference(files []content) (i, j int, found bool) {
	for j := range files {
		if i := slices.IndexFunc(files[:j], files[j].differs); i >= 0 {
			return i, j, true
		}
	}
	return 0, 0, false
}

// WithoutSources is the command for data formats that do not store sources.
func (c *Put) WithoutSources() cluster.Command {
	older := *c
	older.Model.Sources = nil
	return &older
}
