package models

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Pack says which files of a pack of custom nodes pages get: its scripts run in
// every participant's. What a machine has under that name later does not count
// before it is allowed as well.
type Pack struct {
	Name    string      `cbor:"1,keyasint" json:"name"`            // its folder's
	Files   cluster.Ref `cbor:"2,keyasint,omitempty" json:"files"` // a blob with all of them; "" = pages get none
	Changed int64       `cbor:"3,keyasint" json:"changed"`         // table milliseconds
}

// SetPack allows a pack as it is, or forbids it when it names no files. With
// IfAbsent what was said of it before stands.
type SetPack struct {
	Name     string      `cbor:"1,keyasint"`
	Files    cluster.Ref `cbor:"2,keyasint,omitempty"`
	IfAbsent bool        `cbor:"3,keyasint,omitempty"`
}

// Kind of SetPack.
func (SetPack) Kind() cluster.Kind { return KindSetPack }

// Bounds of the packs.
const (
	maxPacks    = 500
	maxPackName = 200
)

func (c *SetPack) plan(t *Table, now int64) (func() any, error) {
	old, known := t.packs[c.Name]
	switch {
	case c.Name == "" || len(c.Name) > maxPackName || c.Files != "" && !c.Files.Valid():
		return nil, cluster.Errorf(cluster.Invalid, "a node pack must have a name and files")
	case !known && len(t.packs) >= maxPacks:
		return nil, cluster.Errorf(cluster.Quota, "the limit of %d node packs has been reached", maxPacks)
	}
	return func() any {
		if !known || !c.IfAbsent && old.Files != c.Files {
			t.packs[c.Name] = &Pack{Name: c.Name, Files: c.Files, Changed: now}
		}
		return nil
	}, nil
}

// Packs returns all rows by name.
func (t *Table) Packs() []Pack {
	out := make([]Pack, 0, len(t.packs))
	for _, p := range t.packs {
		out = append(out, *p)
	}
	slices.SortFunc(out, func(a, b Pack) int { return cmp.Compare(a.Name, b.Name) })
	return out
}
