package classroom

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of the listing commands, since level 11.
const (
	KindSetTemplateTitle     cluster.Kind = 510
	KindSetTemplateThumbnail cluster.Kind = 511
)

// MaxTemplateTitle is the length of the longest title, in characters.
const MaxTemplateTitle = 80

const maxListings = 2 * MaxTemplates

// Listing is how a template is presented. It outlives the template's file, which may be replaced at any time.
type Listing struct {
	Name      string      `cbor:"1,keyasint"`           // the file name without .json
	Title     string      `cbor:"2,keyasint,omitempty"` // "" = derived from the name
	Thumbnail cluster.Ref `cbor:"3,keyasint,omitempty"` // a JPEG
	Version   cluster.Ref `cbor:"4,keyasint,omitempty"` // the checksum of the template that Thumbnail was rendered from

	Position int64          `cbor:"5,keyasint,omitempty"` // from 1; 0 = after those that have one
	Hidden   bool           `cbor:"6,keyasint,omitempty"`
	Result   TemplateResult `cbor:"7,keyasint,omitzero"`
	Form     *TemplateForm  `cbor:"8,keyasint,omitempty"` // nil if it wasn't edited

	Capture  *TemplateCapture `cbor:"9,keyasint,omitempty"`
	Purpose  string           `cbor:"10,keyasint,omitempty"` // "" = derived from its inputs and result
	Settings *TemplateForm    `cbor:"11,keyasint,omitempty"` // the fields under More settings; nil if they weren't edited
}

// SetTemplateTitle sets a template's title. An empty one restores the default.
type SetTemplateTitle struct {
	Name  string `cbor:"1,keyasint"`
	Title string `cbor:"2,keyasint,omitempty"`
}

// SetTemplateThumbnail replaces a template's thumbnail.
type SetTemplateThumbnail struct {
	Name      string      `cbor:"1,keyasint"`
	Thumbnail cluster.Ref `cbor:"2,keyasint"`
	Version   cluster.Ref `cbor:"3,keyasint"`
}

// Kind of SetTemplateTitle.
func (SetTemplateTitle) Kind() cluster.Kind { return KindSetTemplateTitle }

// Kind of SetTemplateThumbnail.
func (SetTemplateThumbnail) Kind() cluster.Kind { return KindSetTemplateThumbnail }

// Listings returns all listings, by name. They must not be changed.
func (t *Table) Listings() []Listing { return t.listings }

func checkTitle(title string) error {
	if utf8.RuneCountInString(title) > MaxTemplateTitle {
		return cluster.Errorf(cluster.Invalid, "A template title can be up to %d characters long.", MaxTemplateTitle)
	}
	return nil
}

func (c *SetTemplateTitle) plan(t *Table, _ int64, _ string) (func() any, error) {
	if err := checkTitle(c.Title); err != nil {
		return nil, err
	}
	return t.planListing(c.Name, func(l *Listing) { l.Title = c.Title })
}

func (c *SetTemplateThumbnail) plan(t *Table, _ int64, _ string) (func() any, error) {
	if !c.Thumbnail.Valid() || !c.Version.Valid() {
		return nil, cluster.Errorf(cluster.Invalid, "a template thumbnail needs the checksums of its image and its template")
	}
	return t.planListing(c.Name, func(l *Listing) { l.Thumbnail, l.Version = c.Thumbnail, c.Version })
}

// planListing edits or adds a listing. When the table is full, those of deleted templates make room.
func (t *Table) planListing(name string, edit func(*Listing)) (func() any, error) {
	if name == "" || len(name) > maxPath || strings.ContainsAny(name, "/\\\x00") {
		return nil, cluster.Errorf(cluster.Invalid, "invalid template name")
	}
	next := slices.Clone(t.listings)
	if len(next) >= maxListings {
		next = slices.DeleteFunc(next, func(l Listing) bool {
			_, stored := t.findStored(l.Name)
			return l.Name != name && !stored && !t.inFolder(l.Name+".json")
		})
	}
	at, known := slices.BinarySearchFunc(next, name, func(l Listing, name string) int { return cmp.Compare(l.Name, name) })
	if !known {
		next = slices.Insert(next, at, Listing{Name: name})
	}
	if edit(&next[at]); next[at] == (Listing{Name: name}) {
		next = slices.Delete(next, at, at+1)
	}
	if len(next) > maxListings {
		return nil, cluster.Errorf(cluster.Quota, "Up to %d templates can have a title or thumbnail. Remove some templates first.", maxListings)
	}
	return func() any { t.listings = next; return nil }, nil
}

func (t *Table) inFolder(file string) bool {
	return slices.ContainsFunc(t.folders, func(f Folder) bool {
		return slices.ContainsFunc(f.Templates, func(w Template) bool { return w.Name == file })
	})
}
