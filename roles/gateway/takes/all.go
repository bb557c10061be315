package takes

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/sequence"
	"github.com/ahelme/comfyume/roles/gateway/internal/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Take is a result with all that is known of it.
type Take struct {
	takes.Take
	ID     string
	File   files.File   // the first frame of an image sequence
	Shot   string       // the name of the workflow that made it, "" = it has none
	Kind   string       // picture, film, sound, model or other
	Frames []files.File // of an image sequence, in order; nil for any other take
}

// Finished returns when the take's last file was saved, in milliseconds since 1970.
func (t *Take) Finished() int64 {
	at := t.File.Created
	for i := range t.Frames {
		at = max(at, t.Frames[i].Created)
	}
	return at
}

// In reports whether ids has the take's ID, or that of one of its frames.
func (t *Take) In(ids map[string]bool) bool {
	return len(ids) > 0 && (ids[t.ID] || slices.ContainsFunc(t.Frames, func(f files.File) bool { return ids[idOf(&f)] }))
}

// All are the caller's, in no order.
func (d *Desk) All(c *web.Call) (out []Take) {
	return d.grouped(c.Life, c, d.names(c))
}

// groupWithin bounds how long a page waits for job histories that are not cached yet.
const groupWithin = 3 * time.Second

// forPage is All for a page, which must not hang on a machine that is offline.
func (d *Desk) forPage(c *web.Call, names *shots.List) []Take {
	ctx, cancel := context.WithTimeout(c.Life, groupWithin)
	defer cancel()
	return d.grouped(ctx, c, names)
}

func newGrouper(cfg Config) *sequence.Grouper {
	g := &sequence.Grouper{Entry: cfg.Jobs.Made}
	g.Jobs, _ = cfg.Tables.(sequence.JobTable) // optional, so that Tables needs no new method
	return g
}

func (d *Desk) grouped(ctx context.Context, c *web.Call, names *shots.List) []Take {
	var results []sequence.Result
	d.cfg.Tables.Takes(func(t *takes.Table, ft *files.Table) {
		ft.Results(c.User, func(f *files.File) {
			results = append(results, sequence.Result{File: *f, Row: visibleRow(c, t, f.Place.Path())})
		})
		ft.Binned(c.User, func(f *files.File) {
			// The row may belong to a newer file of the same name.
			if row := visibleRow(c, t, f.Place.Path()); f.Prompt != "" && row.Prompt == f.Prompt {
				results = append(results, sequence.Result{File: *f, Row: row, Removed: true})
			}
		})
	})
	groups := d.grouper.Group(ctx, c.User, results)
	out := make([]Take, len(groups))
	for i, group := range groups {
		first := &group.Results[0]
		out[i] = Take{Take: first.Row, ID: idOf(&first.File), File: first.File, Shot: names.Lookup(first.Row.Shot, first.Row.Model).Name, Kind: kindOf(first.File.Place.Name)}
		out[i].Number = group.Number
		if group.IsSequence() {
			out[i].setFrames(group.Results)
		}
	}
	return out
}

// setFrames makes t an image sequence. Earlier releases marked frames one by one, so a star on
// any frame stars the take, and all notes are kept.
func (t *Take) setFrames(frames []sequence.Result) {
	t.ID = sequence.ID(&t.File)
	var notes []string
	for i := range frames {
		row := &frames[i].Row
		t.Frames = append(t.Frames, frames[i].File)
		if row.Mark == takes.Star || t.Mark == takes.Reject {
			t.Mark = row.Mark
		}
		if row.Note != "" && !slices.Contains(notes, row.Note) {
			notes = append(notes, row.Note)
		}
	}
	t.Note = strings.Join(notes, "; ")
}

// imageSequence describes a take that has several files.
type imageSequence struct {
	Name   string   `json:"name"` // such as plate_[00001-00121].exr
	Frames int      `json:"frames"`
	Files  []string `json:"files"` // names of the frames in order, in the subfolder of the take's file
}

// describe completes the page's view of a take's first file with what applies to the whole take.
func (t *Take) describe(view *take) {
	view.ID, view.Number, view.Mark, view.Note = t.ID, t.Number, t.Mark, t.Note
	if t.Frames == nil {
		return
	}
	first, _ := sequence.ParseFrame(t.File.Place.Name) // frames always parse
	last, _ := sequence.ParseFrame(t.Frames[len(t.Frames)-1].Place.Name)
	view.Sequence = &imageSequence{Name: first.ClipName(last), Frames: len(t.Frames)}
	view.At, view.Size = t.Finished(), 0
	for i := range t.Frames {
		view.Size += t.Frames[i].Size
		view.Sequence.Files = append(view.Sequence.Files, t.Frames[i].Place.Name)
	}
}

// describeByID is describe for the take that id names. A single frame, which programs can still
// address by its own ID, only gets the number of its sequence.
func (d *Desk) describeByID(c *web.Call, id string, view *take) {
	wanted := map[string]bool{id: true}
	for _, t := range d.forPage(c, d.names(c)) {
		if t.ID == id {
			t.describe(view)
		} else if t.In(wanted) {
			view.Number = t.Number
		}
	}
}
