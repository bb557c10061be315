package classroom

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// Handout is a workflow that the instructor gives to the class. Until somebody saves a
// file of their own in its place, they read this row.
type Handout struct {
	Number int64          `cbor:"1,keyasint" json:"number"` // 1, 2, ...: names it
	Name   string         `cbor:"2,keyasint" json:"name"`   // of the workflow, without .json
	Note   string         `cbor:"3,keyasint,omitempty" json:"note,omitempty"`
	To     []cluster.User `cbor:"4,keyasint,omitempty" json:"to,omitempty"`     // empty = everybody, also who comes later
	Step   int64          `cbor:"5,keyasint,omitempty" json:"step,omitempty"`   // of the lesson, 0 = none
	Lesson string         `cbor:"6,keyasint,omitempty" json:"lesson,omitempty"` // its name

	// Data is the workflow as ComfyUI saves it, packed as a job's body is. It stands here and
	// not in a file, so that whoever can read the table can open it.
	Data   []byte  `cbor:"7,keyasint" json:"-"`
	Size   int64   `cbor:"8,keyasint" json:"bytes"`                      // unpacked
	Inputs []Input `cbor:"9,keyasint,omitempty" json:"inputs,omitempty"` // the files that it loads

	At     int64     `cbor:"10,keyasint" json:"at"` // table milliseconds
	Actor  string    `cbor:"11,keyasint" json:"actor"`
	Opened []Opening `cbor:"12,keyasint,omitempty" json:"opened,omitempty"` // by whom it was, in that order
}

// Input is a file that a handout's workflow loads, under the path by which it does.
type Input struct {
	Name string      `cbor:"1,keyasint" json:"name"`
	Ref  cluster.Ref `cbor:"2,keyasint" json:"-"`
	Size int64       `cbor:"3,keyasint" json:"bytes"`
}

// Opening says who opened a handout first when.
type Opening struct {
	User cluster.User `cbor:"1,keyasint" json:"user"`
	At   int64        `cbor:"2,keyasint" json:"at"`
}

// Lesson is a class that writes itself down: each run of the instructor's becomes a
// handout, the next step.
type Lesson struct {
	Name  string `cbor:"1,keyasint" json:"name"`
	Since int64  `cbor:"2,keyasint" json:"since"`
	Actor string `cbor:"3,keyasint" json:"actor"`
	Steps int64  `cbor:"4,keyasint" json:"steps"`
	// Forms are what its steps run, each as a digest: the same again is no new step, whichever
	// gateway asks, and whether it was recalled.
	Forms []string `cbor:"5,keyasint,omitempty" json:"-"`
}

// HandOut gives a workflow to people; its answer is the Handout's number. What the table
// sets itself (number, step, time, who) is not read.
type HandOut struct {
	Handout Handout `cbor:"1,keyasint"`
	// Lesson is when the lesson began of which this is a step, 0 = none; Form is what the step
	// runs. A lesson that is over, or has that step, is a Conflict.
	Lesson int64  `cbor:"2,keyasint,omitempty"`
	Form   string `cbor:"3,keyasint,omitempty"`
}

// Recall takes a handout back. Copies that people have saved stay theirs.
type Recall struct {
	Number int64 `cbor:"1,keyasint"`
}

// Opened notes that somebody opened a handout.
type Opened struct {
	User   cluster.User `cbor:"1,keyasint"`
	Number int64        `cbor:"2,keyasint"`
}

// SetLesson begins a lesson, or ends it with Undo. Its steps stay.
type SetLesson struct {
	Name string `cbor:"1,keyasint,omitempty"`
	Undo bool   `cbor:"2,keyasint,omitempty"`
}

// Kind of HandOut.
func (HandOut) Kind() cluster.Kind { return KindHandOut }

// Kind of Recall.
func (Recall) Kind() cluster.Kind { return KindRecall }

// Kind of Opened.
func (Opened) Kind() cluster.Kind { return KindOpened }

// Kind of SetLesson.
func (SetLesson) Kind() cluster.Kind { return KindSetLesson }

// Bounds of handouts.
const (
	MaxHandouts = 300
	MaxData     = 256 << 10 // bytes; as much as a job's body, so what can be queued can be handed out
	MaxInputs   = 50
	MaxName     = 100 // bytes
	MaxNote     = 500 // bytes
	maxPath     = 500
	maxForm     = 64
	maxForms    = 1000 // of one lesson; it forgets the oldest
)

// Handouts are all that stand, by number. Their Data must not be changed.
func (t *Table) Handouts() []Handout {
	out := make([]Handout, 0, len(t.handouts))
	for _, h := range t.handouts {
		c := *h
		c.Opened = slices.Clone(h.Opened)
		out = append(out, c)
	}
	return out
}

// HandoutsOf are those that a user has.
func (t *Table) HandoutsOf(u cluster.User) []Handout {
	return slices.DeleteFunc(t.Handouts(), func(h Handout) bool { return !h.For(u) })
}

// For reports whether a user has it.
func (h *Handout) For(u cluster.User) bool { return len(h.To) == 0 || slices.Contains(h.To, u) }

// Lesson is the one that goes on, nil if none does.
func (t *Table) Lesson() *Lesson {
	if t.lesson == nil {
		return nil
	}
	l := *t.lesson
	return &l
}

// Refs lists the blobs that handouts and templates refer to.
func (t *Table) Refs() (out []cluster.Ref) {
	for _, h := range t.handouts {
		for _, in := range h.Inputs {
			out = append(out, in.Ref)
		}
	}
	for _, l := range t.listings {
		if l.Thumbnail != "" {
			out = append(out, l.Thumbnail)
		}
	}
	for _, f := range t.folders {
		for _, w := range f.Templates {
			out = append(out, w.Ref)
		}
	}
	return out
}

func (t *Table) find(number int64) int {
	return slices.IndexFunc(t.handouts, func(h *Handout) bool { return h.Number == number })
}

// validName reports whether a name can stand as a file in everybody's folder.
func validName(name string) bool {
	return name != "" && len(name) <= MaxName && utf8.ValidString(name) && strings.TrimSpace(name) == name && name[0] != '.' &&
		!strings.ContainsFunc(name, func(r rune) bool { return r < 0x20 || r == 0x7f || r == '/' || r == '\\' })
}

// valid reports whether a file can stand in everybody's input folder.
func (in Input) valid() bool {
	for part := range strings.SplitSeq(in.Name, "/") {
		if part == ".." || part == "." || !validName(part) {
			return false
		}
	}
	return len(in.Name) <= maxPath && in.Ref.Valid() && in.Size >= 0
}

func (c *HandOut) plan(t *Table, now int64, actor string) (func() any, error) {
	h, l := c.Handout, t.lesson
	switch {
	case !validName(h.Name):
		return nil, errName("workflow")
	case len(h.Data) == 0 || len(h.Data) > MaxData || h.Size <= 0:
		return nil, cluster.Errorf(cluster.Invalid, "a handout's workflow cannot be empty or larger than %d kB after compression", MaxData>>10)
	case len(h.Inputs) > MaxInputs || slices.ContainsFunc(h.Inputs, func(in Input) bool { return !in.valid() }):
		return nil, cluster.Errorf(cluster.Invalid, "a handout can include up to %d files, and each must have a valid file name", MaxInputs)
	case slices.ContainsFunc(h.To, func(u cluster.User) bool { return !u.Valid() }):
		return nil, cluster.Errorf(cluster.Invalid, "invalid username")
	case c.Lesson != 0 && (l == nil || l.Since != c.Lesson || c.Form == "" || len(c.Form) > maxForm || slices.Contains(l.Forms, c.Form)):
		return nil, cluster.Errorf(cluster.Conflict, "the lesson has ended, or already includes this step")
	case len(t.handouts) >= MaxHandouts:
		return nil, cluster.Errorf(cluster.Quota, "The limit of %d handouts has been reached. Retract some first.", MaxHandouts)
	}
	return func() any {
		t.number++
		h.Number, h.At, h.Actor, h.Opened, h.Step, h.Lesson = t.number, now, actor, nil, 0, ""
		h.Note = cluster.Clip(h.Note, MaxNote)
		if c.Lesson != 0 {
			next := *l // a snapshot may have the old one
			next.Steps++
			next.Forms = append(slices.Clone(l.Forms), c.Form)
			next.Forms = next.Forms[max(0, len(next.Forms)-maxForms):]
			t.lesson = &next
			h.Step, h.Lesson = next.Steps, next.Name
		}
		t.handouts = append(t.handouts, &h)
		return h.Number
	}, nil
}

func errName(of string) error {
	return cluster.Errorf(cluster.Invalid, "A %s name must be 1 to %d characters long (fewer with accents or emoji). It can't contain slashes, start with a dot, or start or end with a space.", of, MaxName)
}

func (c *Recall) plan(t *Table, _ int64, _ string) (func() any, error) {
	i := t.find(c.Number)
	if i < 0 {
		return nil, cluster.Errorf(cluster.NotFound, "Handout %d not found.", c.Number)
	}
	return func() any { t.handouts = slices.Delete(slices.Clone(t.handouts), i, i+1); return nil }, nil
}

func (c *Opened) plan(t *Table, now int64, _ string) (func() any, error) {
	i := t.find(c.Number)
	if i < 0 || !t.handouts[i].For(c.User) {
		return nil, cluster.Errorf(cluster.NotFound, "Handout %d not found.", c.Number)
	}
	return func() any {
		h := t.handouts[i]
		if !slices.ContainsFunc(h.Opened, func(o Opening) bool { return o.User == c.User }) {
			h.Opened = append(h.Opened, Opening{c.User, now})
		}
		return nil
	}, nil
}

func (c *SetLesson) plan(t *Table, now int64, actor string) (func() any, error) {
	if !c.Undo && !validName(c.Name) {
		return nil, errName("lesson")
	}
	return func() any {
		if t.lesson = nil; !c.Undo {
			t.lesson = &Lesson{Name: c.Name, Since: now, Actor: actor}
		}
		return nil
	}, nil
}
