package takes

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// The kinds that arrange takes in shots, since level 13.
const (
	KindRenameShot cluster.Kind = 610
	KindMoveTakes  cluster.Kind = 611
)

// Limits of these commands.
const (
	MaxShotTitle = 120 // bytes
	maxShotKey   = 200 // bytes, as in a job's row
	maxNumber    = 1 << 30
)

// Placement records the shot to which a take's owner moved it. The take keeps its original shot and number too, so
// that the numbers of the other takes stay the same and it can return.
type Placement struct {
	Shot   string `cbor:"1,keyasint"`
	Number int64  `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint,omitempty"` // milliseconds since 1970
}

// CurrentShot returns the key of the shot that the take is in now.
func (t *Take) CurrentShot() string { return cmp.Or(t.Moved.Shot, t.Shot) }

// ShotFilter selects the takes and jobs that are stored under one key.
type ShotFilter struct {
	Shot   string   `cbor:"1,keyasint"`
	Models []string `cbor:"2,keyasint,omitempty"` // only those with one of these main models; empty selects all
}

// RenameShot sets the title of a shot's takes and jobs. Later takes inherit it.
type RenameShot struct {
	User     cluster.User `cbor:"1,keyasint"`
	Filters  []ShotFilter `cbor:"2,keyasint"`
	Title    string       `cbor:"3,keyasint,omitempty"` // "" names the shot after its workflow again
	JobTitle string       `cbor:"4,keyasint"`
}

// Kind of RenameShot.
func (RenameShot) Kind() cluster.Kind { return KindRenameShot }

// Selects reports whether a take or job with this key and main model belongs to the shot.
func (c *RenameShot) Selects(shot, model string) bool {
	return shot != "" && slices.ContainsFunc(c.Filters, func(f ShotFilter) bool {
		return f.Shot == shot && (len(f.Models) == 0 || slices.Contains(f.Models, model))
	})
}

// MoveTakes moves takes, in order, to the end of their new shots. It skips files that no longer exist.
type MoveTakes struct {
	User  cluster.User `cbor:"1,keyasint"`
	Moves []Move       `cbor:"2,keyasint"`
	At    int64        `cbor:"3,keyasint,omitempty"`
}

// Kind of MoveTakes.
func (MoveTakes) Kind() cluster.Kind { return KindMoveTakes }

// Move is one take's part of MoveTakes.
type Move struct {
	Paths  []string `cbor:"1,keyasint"`           // its file, or the frames of a sequence
	Shot   string   `cbor:"2,keyasint,omitempty"` // "" returns it to its original shot and number
	Title  string   `cbor:"3,keyasint,omitempty"` // of that shot, if it was renamed
	Number int64    `cbor:"4,keyasint,omitempty"` // used if no other take has it, for Undo
}

func (t *Table) planRename(c *RenameShot) (func() any, cluster.User, error) {
	if !c.User.Valid() || len(c.Filters) == 0 || len(c.Title) > MaxShotTitle {
		return nil, "", cluster.Errorf(cluster.Invalid, "select a shot, and a title of at most %d bytes", MaxShotTitle)
	}
	return func() any {
		for _, row := range t.homes[c.User] {
			if c.Selects(row.CurrentShot(), row.Model) {
				row.ShotTitle = c.Title
			}
		}
		return nil
	}, c.User, nil
}

func (t *Table) planMove(c *MoveTakes, ft *files.Table) (func() any, cluster.User, error) {
	invalid := func(m Move) bool {
		return len(m.Shot) > maxShotKey || len(m.Title) > MaxShotTitle || m.Number < 0 || m.Number > maxNumber
	}
	if !c.User.Valid() || len(c.Moves) == 0 || slices.ContainsFunc(c.Moves, invalid) {
		return nil, "", cluster.Errorf(cluster.Invalid, "select at least one take, and a valid shot")
	}
	return func() any {
		last, held := t.lastNumbers(c.User), map[Placement]string{} // a path with each shot and number
		for path, row := range t.homes[c.User] {
			for _, p := range []Placement{{Shot: row.Shot, Number: row.Number}, {Shot: row.Moved.Shot, Number: row.Moved.Number}} {
				held[p] = max(held[p], path)
			}
		}
		for _, m := range c.Moves {
			to := Placement{Shot: m.Shot, Number: m.Number}
			if holder := held[to]; m.Number == 0 || holder != "" && !slices.Contains(m.Paths, holder) {
				to.Number = last[m.Shot] + 1
			}
			for _, path := range m.Paths {
				place := files.PlaceOf(files.Output, path)
				if _, ok := ft.File(c.User, place); !ok || place.Path() != path {
					continue
				}
				row := t.row(c.User, path)
				row.Moved, row.ShotTitle = Placement{}, m.Title
				if m.Shot != "" {
					row.Moved = Placement{Shot: to.Shot, Number: to.Number, At: c.At}
					last[m.Shot], held[to] = max(last[m.Shot], to.Number), path
				}
			}
		}
		return nil
	}, c.User, nil
}

// lastNumbers returns the highest number in each of a user's shots.
func (t *Table) lastNumbers(u cluster.User) map[string]int64 {
	last := map[string]int64{}
	for _, row := range t.homes[u] {
		last[row.Shot] = max(last[row.Shot], row.Number)
		last[row.Moved.Shot] = max(last[row.Moved.Shot], row.Moved.Number)
	}
	return last
}

// shotTitles returns the titles of a user's renamed shots by key.
func (t *Table) shotTitles(u cluster.User) map[string]string {
	titles := map[string]string{}
	for _, row := range t.homes[u] {
		if row.ShotTitle != "" {
			titles[row.CurrentShot()] = max(titles[row.CurrentShot()], row.ShotTitle)
		}
	}
	return titles
}
