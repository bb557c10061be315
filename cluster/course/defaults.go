package course

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// kindSetDefaults is the kind of SetDefaults, since data format 14.
const kindSetDefaults cluster.Kind = 1210

// The pages that a sign-in can open.
const (
	PageFilm    = "film"
	PageComfyUI = "comfyui"
)

// Defaults apply to participants who haven't chosen for themselves. They outlast a course. Any field can be empty.
type Defaults struct {
	Shape     string `cbor:"1,keyasint,omitempty" json:"shape"` // of a film
	FPS       int    `cbor:"2,keyasint,omitempty" json:"fps"`
	FirstPage string `cbor:"3,keyasint,omitempty" json:"first_page"`
}

// OrStandard fills in the empty fields.
func (d Defaults) OrStandard() Defaults {
	return Defaults{cmp.Or(d.Shape, "16:9"), cmp.Or(d.FPS, 24), cmp.Or(d.FirstPage, PageFilm)}
}

// CheckFormat refuses a shape or a frame rate that a film can't have. It accepts "" and 0.
func CheckFormat(shape string, fps int) error {
	shapes := []string{"16:9", "2.39:1", "4:3", "1:1", "9:16"}
	if shape != "" && !slices.Contains(shapes, shape) {
		return cluster.Errorf(cluster.Invalid, "Choose one of these shapes: %s.", strings.Join(shapes, ", "))
	}
	if !slices.Contains([]int{0, 24, 25, 30}, fps) {
		return cluster.Errorf(cluster.Invalid, "Choose 24, 25 or 30 fps.")
	}
	return nil
}

// SetDefaults replaces the class's defaults.
type SetDefaults struct {
	Defaults Defaults `cbor:"1,keyasint"`
	// KeepFormer adds a format that is replaced to Table.FormerDefaults. Since data format 15.
	KeepFormer bool `cbor:"2,keyasint,omitempty"`
}

// FormerDefaults applied until a time, in milliseconds since 1970.
type FormerDefaults struct {
	Until    int64    `cbor:"1,keyasint"`
	Defaults Defaults `cbor:"2,keyasint"`
}

const maxFormerDefaults = 200

// DefaultsAt returns the defaults whose format applied at a time, or the oldest known. Every field is set.
func (t Table) DefaultsAt(at int64) Defaults {
	for _, former := range t.FormerDefaults {
		if at < former.Until {
			return former.Defaults
		}
	}
	return t.Defaults.OrStandard()
}

// Kind of SetDefaults.
func (SetDefaults) Kind() cluster.Kind { return kindSetDefaults }

func (c *SetDefaults) apply(t *Table, now int64) error {
	if !slices.Contains([]string{"", PageFilm, PageComfyUI}, c.Defaults.FirstPage) {
		return cluster.Errorf(cluster.Invalid, "The first page must be %s or %s.", PageFilm, PageComfyUI)
	}
	if was, next := t.Defaults.OrStandard(), c.Defaults.OrStandard(); was.Shape != next.Shape || was.FPS != next.FPS {
		t.FormatSince = now
		if c.KeepFormer {
			kept := t.FormerDefaults[max(0, len(t.FormerDefaults)+1-maxFormerDefaults):]
			t.FormerDefaults = append(slices.Clip(kept), FormerDefaults{now, was})
		}
	}
	t.Defaults = c.Defaults
	return CheckFormat(t.Defaults.Shape, t.Defaults.FPS)
}
