package classroom

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Template is a workflow in the templates folder of a gateway. Everybody has it at every
// gateway, whether that one has such a folder or not.
type Template struct {
	Name string      `cbor:"1,keyasint"` // of its file
	Ref  cluster.Ref `cbor:"2,keyasint"`
	Size int64       `cbor:"3,keyasint"`
	At   int64       `cbor:"4,keyasint"` // when the file was changed, in milliseconds
}

// Folder is what the templates folder of one gateway has.
type Folder struct {
	Node      cluster.NodeID `cbor:"1,keyasint"`
	Templates []Template     `cbor:"2,keyasint"` // by name
	Dir       string         `cbor:"3,keyasint"` // where it is there
}

// SetFolder says what a gateway's folder has now, all of it.
type SetFolder struct {
	Folder Folder `cbor:"1,keyasint"`
}

// Kind of SetFolder.
func (SetFolder) Kind() cluster.Kind { return KindSetFolder }

// Bounds of the folders.
const (
	maxFolders   = 50
	MaxTemplates = 500 // in one
	MaxTemplate  = 16 << 20
)

// Folders are those that have something, by node. They must not be changed.
func (t *Table) Folders() []Folder { return t.folders }

func (c *SetFolder) plan(t *Table, _ int64, _ string) (func() any, error) {
	f := c.Folder
	at, known := slices.BinarySearchFunc(t.folders, f.Node, func(f Folder, id cluster.NodeID) int { return cmp.Compare(f.Node, id) })
	switch {
	case f.Node == "" || len(f.Node)+len(f.Dir) > 2*maxPath || len(f.Templates) > MaxTemplates || slices.ContainsFunc(f.Templates, func(w Template) bool { return !w.valid() }):
		return nil, cluster.Errorf(cluster.Invalid, "a templates folder can contain up to %d workflows, each a .json file of at most 16 MiB", MaxTemplates)
	case !known && len(t.folders) >= maxFolders:
		return nil, cluster.Errorf(cluster.Quota, "the limit of %d servers with a templates folder has been reached", maxFolders)
	}
	return func() any {
		t.folders = slices.Clone(t.folders)
		if known {
			t.folders = slices.Delete(t.folders, at, at+1)
		}
		if len(f.Templates) > 0 {
			t.folders = slices.Insert(t.folders, at, f)
		}
		return nil
	}, nil
}

func (w Template) valid() bool {
	return strings.HasSuffix(w.Name, ".json") && len(w.Name) <= maxPath && !strings.ContainsAny(w.Name, "/\\\x00") && w.Ref.Valid() && w.Size > 0 && w.Size <= MaxTemplate
}

// Gone forgets the folder of a node that has left the workshop.
func (t *Table) Gone(id cluster.NodeID) {
	t.folders = slices.DeleteFunc(slices.Clone(t.folders), func(f Folder) bool { return f.Node == id })
}
