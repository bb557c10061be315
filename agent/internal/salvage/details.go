package salvage

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
)

// addTake notes that recovery has added a take's file.
func (p *person) addTake(name string) {
	p.Current.Takes(func(t *takes.Table, _ *files.Table) { p.now.Takes[name], _ = t.Take(p.old.User, name) })
}

// currentPath returns where one of the other history's takes is now, or "" if it has been deleted.
func (p *person) currentPath(name string) string {
	name = p.places[files.PlaceOf(files.Output, name)].Path()
	if _, exists := p.now.Takes[name]; !exists {
		return ""
	}
	return name
}

// recoverDetails merges settings, stars, notes and shots.
func (p *person) recoverDetails(ctx context.Context) {
	var distinct []rows.Detail
	paths, seen := map[rows.Key][]string{}, rows.Keys{} // A sequence's frames share their details.
	for _, d := range p.old.Details() {
		key := d.Key(d.Value)
		if !seen[key] {
			seen[key], distinct = true, append(distinct, d)
		}
		if name := p.currentPath(d.Name); name != "" {
			paths[key] = append(paths[key], name)
		}
	}
	for _, d := range distinct {
		p.recoverDetail(ctx, d, paths[d.Key(d.Value)])
	}
}

func (p *person) recoverDetail(ctx context.Context, d rows.Detail, paths []string) {
	// A value can recur after a later fork, so its record includes the generation.
	record := func(value string) rows.Key { return rows.KeyOf(p.Generation, d.Key(value)) }
	if p.ancestor[d.Key(d.Value)] || p.recovered[record(d.Value)] {
		return
	}
	item := Item{Kind: d.Kind, Name: d.Name, minor: len(p.ancestor) == 0 && (d.Kind == rows.Setting || paths == nil)}
	if d.Kind != rows.Setting && paths == nil {
		if d.Value != "" {
			p.list(item, "its take has been deleted")
			if len(p.Failed) == 0 { // Recovering another copy may bring the take back, which must not change a repeat.
				p.handled[record(d.Value)] = true
			}
		}
		return
	}
	own, value := p.currentValue(d, paths), d.Value
	switch {
	case value == "":
		if p.ancestor[d.Key(own)] || p.recovered[record(own)] {
			p.list(item, "cleared in the other copy, and kept here")
		}
		return
	case own == value || d.Kind == rows.Note && strings.HasSuffix(own, " / "+value):
		p.handled[record(value)] = true
		return
	case own == "" || p.mayReplace(d.Key(own), record(own)):
	case d.Kind == rows.Note && len(own+" / "+value) <= takes.MaxNote:
		value, item.Note = own+" / "+value, "changed in both copies, so both notes are kept"
	default:
		p.list(item, "differs in the other copy, and the current one is kept")
		return
	}
	p.report(item, p.setDetail(ctx, d, paths, value), record(d.Value))
}

func (p *person) currentValue(d rows.Detail, paths []string) string {
	switch d.Kind {
	case rows.Setting:
		return p.now.Settings[d.Name]
	case rows.Mark:
		return string(p.now.Takes[paths[0]].Mark)
	case rows.Note:
		return p.now.Takes[paths[0]].Note
	case rows.Placement:
		return p.now.Takes[paths[0]].Moved.Shot
	}
	return p.currentTitle(d.Take)
}

// currentTitle returns the title that this history has given to a take's shot, or "".
func (p *person) currentTitle(of takes.Take) (title string) {
	for _, t := range p.now.Takes {
		if t.CurrentShot() == of.CurrentShot() && t.Model == of.Model {
			title = max(title, t.ShotTitle)
		}
	}
	return title
}

func (p *person) setDetail(ctx context.Context, d rows.Detail, paths []string, value string) (err error) {
	switch u := p.old.User; d.Kind {
	case rows.Setting:
		return p.commit(ctx, &files.PutSettings{User: u, Settings: []files.Setting{{Key: d.Name, Value: []byte(value)}}})
	case rows.Note:
		return p.commit(ctx, &takes.SetNote{User: u, Path: paths[0], Note: value})
	case rows.Placement:
		move := takes.Move{Paths: paths, Shot: value, Title: cmp.Or(p.currentTitle(d.Take), d.Take.ShotTitle), Number: d.Take.Moved.Number}
		return p.commit(ctx, &takes.MoveTakes{User: u, Moves: []takes.Move{move}, At: d.Take.Moved.At})
	case rows.ShotTitle:
		shot := takes.ShotFilter{Shot: d.Take.CurrentShot(), Models: []string{d.Take.Model}}
		return p.commit(ctx, &takes.RenameShot{User: u, Filters: []takes.ShotFilter{shot}, Title: value, JobTitle: value})
	}
	for batch := range slices.Chunk(paths, takes.MaxMarked) {
		err = cmp.Or(err, p.commit(ctx, &takes.SetMark{User: p.old.User, Paths: batch, Mark: takes.Mark(value)}))
	}
	return err
}
