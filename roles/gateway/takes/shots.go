package takes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/idempotency"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// shotIndex returns the configured index, or a new one.
func shotIndex(cfg Config) *shots.Index {
	if cfg.Shots != nil {
		return cfg.Shots
	}
	return shots.New(shots.Config{Tables: cfg.Tables, Workflows: cfg.Documents})
}

// names returns the caller's shots.
func (d *Desk) names(c *web.Call) *shots.List { return d.shots.Of(c, c.User) }

// nameShots fills in each take's shot. A title that the user chose becomes a folder name that no other shot has.
func nameShots(all []Take, names *shots.List) {
	used, folders := map[string]bool{parcel.Fold("Not saved"): true}, map[string]string{}
	for i := range all {
		t, shot := &all[i], names.Of(&all[i].Take)
		t.ShotID, t.ShotTitle, t.Shot, t.WorkflowName = shot.Key, names.TitleOf(shot), shot.Name, shot.Name
		if t.ShotTitle != shot.Name { // Pages show a template's title, not its file name.
			t.Shot = parcel.Path(t.ShotTitle)
		}
		if title := names.OwnTitle(shot); title != "" {
			folders[shot.Key] = parcel.Name(title)
		} else {
			used[parcel.Fold(parcel.Path(t.Shot))] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(folders)) {
		for n, base := 2, folders[key]; used[parcel.Fold(folders[key])]; n++ {
			folders[key] = fmt.Sprintf("%s (%d)", base, n)
		}
		used[parcel.Fold(folders[key])] = true
	}
	for i := range all {
		all[i].Shot = cmp.Or(folders[all[i].ShotID], all[i].Shot)
	}
}

var errNoShot = cluster.Errorf(cluster.NotFound, "This shot no longer exists. Reload the page.")

// renaming is a request to rename a shot. An empty title names it after its workflow again.
type renaming struct {
	Shot  string `json:"shot_id"`
	Title string `json:"title"`
}

// RenameShot is POST /workshop/shots/rename. It answers with the request that undoes it.
func (d *Desk) RenameShot(c *web.Call) {
	var asked renaming
	if !c.Read(&asked) {
		return
	}
	names := d.names(c)
	shot, found := names.Find(asked.Shot)
	title, err := shots.CleanTitle(asked.Title)
	switch {
	case err != nil:
		c.Fail(err)
	case !found:
		c.Fail(errNoShot)
	case title != "" && names.TitleInUse(title, shot.Key):
		c.Fail(cluster.Errorf(cluster.Conflict, "Another shot has this title. Choose a different one, or move these takes to that shot."))
	case d.apply(c, 500, &takes.RenameShot{User: c.User, Filters: names.Filters(shot), Title: title, JobTitle: cmp.Or(title, names.Title(shot.Name), shots.UnsavedTitle)}):
		c.Answer(map[string]renaming{"undo": {shot.Key, names.Renamed(shot)}})
	}
}

// position is a take's place in a shot, as needed to return it there.
type position struct {
	ID     string `json:"id"`
	Shot   string `json:"shot_id"` // "" is the shot that made it
	Title  string `json:"title,omitempty"`
	Number int64  `json:"n,omitempty"`
}

// MoveTakes is POST /workshop/takes/move, with ids and either a shot_id or a new shot's title. It answers with the
// shot, and with undo, which as the request's only field moves the takes back.
func (d *Desk) MoveTakes(c *web.Call) {
	var asked struct {
		IDs   []string   `json:"ids"`
		Shot  string     `json:"shot_id"`
		Title string     `json:"title"`
		Undo  []position `json:"undo"`
	}
	if !c.Read(&asked) {
		return
	}
	names := d.FilmShots(c)
	wanted, shot := map[string]position{}, shots.Shot{}
	for _, p := range asked.Undo {
		wanted[p.ID] = p
	}
	if len(asked.Undo) == 0 {
		if asked.Shot == "" && idempotency.ID(c) != "" {
			for _, t := range d.All(c) {
				if t.ShotTitle == strings.TrimSpace(asked.Title) && slices.Contains(asked.IDs, t.ID) && t.Moved.Shot != "" {
					asked.Shot = t.ShotID // A repeated request has made this shot already.
				}
			}
		}
		var err error
		if shot, err = destination(names, asked.Shot, asked.Title); err == nil {
			err = d.ClaimShot(c, shot.Key)
		}
		if err != nil {
			c.Fail(err)
			return
		}
		for _, id := range asked.IDs {
			wanted[id] = position{Shot: shot.Key}
		}
	}
	all, versions := d.All(c), map[string][]string{} // paths by their draft's ID
	for i := range all {
		if t := &all[i]; t.Versions.Draft != "" {
			versions[t.Versions.Draft] = append(versions[t.Versions.Draft], t.File.Place.Path())
		}
	}
	all = slices.DeleteFunc(all, func(t Take) bool { _, ok := wanted[t.ID]; return !ok })
	if len(all) == 0 {
		c.Fail(errGone)
		return
	}
	slices.SortFunc(all, func(a, b Take) int {
		return cmp.Or(cmp.Compare(a.File.Created, b.File.Created), cmp.Compare(a.Number, b.Number))
	})
	var moves []takes.Move
	undo := []position{}
	for i := range all {
		if t := &all[i]; len(asked.Undo) > 0 || t.ShotID != shot.Key {
			move := moveOf(names, t, wanted[t.ID])
			if paths := versions[t.Versions.Draft]; paths != nil { // All versions move together.
				move.Paths = paths
			}
			moves = append(moves, move)
			undo = append(undo, position{t.ID, t.Moved.Shot, names.Renamed(names.Of(&t.Take)), t.Moved.Number})
		}
	}
	if cmds, size := moveCommands(c.User, moves); d.apply(c, size, cmds...) {
		c.Answer(map[string]any{"shot_id": shot.Key, "shot_title": names.TitleOf(shot), "undo": undo})
	}
}

// FilmShots returns the caller's shots, ready to name a new one in the request's film.
func (d *Desk) FilmShots(c *web.Call) *shots.List {
	list := d.names(c)
	if d.cfg.Films != nil {
		if f, err := d.cfg.Films.Selected(c); err == nil { // ClaimShot reports the error.
			list.Film = f.ID
		}
	}
	return list
}

// ClaimShot puts a new shot in the request's film.
func (d *Desk) ClaimShot(c *web.Call, key string) error {
	if d.cfg.Films == nil {
		return nil
	}
	return d.cfg.Films.Claim(c, c.User, film.SelectedID(c), key)
}

// destination returns the shot with this key or, without a key, a new one.
func destination(names *shots.List, key, title string) (shots.Shot, error) {
	if key != "" {
		shot, found := names.Find(key)
		if !found {
			return shot, errNoShot
		}
		return shot, nil
	}
	title, err := shots.CleanTitle(title)
	if err == nil && title == "" {
		err = cluster.Errorf(cluster.Invalid, "Enter a title for the new shot.")
	}
	return names.NewShot("", title), err
}

func moveOf(names *shots.List, t *Take, to position) takes.Move {
	m := takes.Move{Paths: []string{t.File.Place.Path()}, Shot: to.Shot, Number: to.Number}
	for _, f := range t.Frames()[min(1, len(t.Frames())):] {
		m.Paths = append(m.Paths, f.Place.Path())
	}
	original := names.Lookup(t.originalShot, t.Model)
	shot := original
	if to.Shot != "" {
		shot = names.Lookup(to.Shot, t.Model)
	}
	if shot.Key == original.Key {
		m.Shot, m.Number = "", 0
	}
	if m.Title = names.Renamed(shot); m.Title == "" { // a shot loses its title with its last take, and Undo restores it
		m.Title = cluster.Plain(to.Title, takes.MaxShotTitle)
	}
	return m
}

// moveCommands splits moves so that each command fits in the log, and returns their average size. Of a very long
// sequence it moves the first frames, which decide where the take is listed.
func moveCommands(u cluster.User, moves []takes.Move) (cmds []cluster.Command, size int) {
	var cmd *takes.MoveTakes
	paths := 0
	for _, m := range moves {
		m.Paths = m.Paths[:min(len(m.Paths), markedAtOnce)]
		if paths += len(m.Paths); cmd == nil || paths > markedAtOnce {
			cmd, paths = &takes.MoveTakes{User: u, At: cluster.Now().UnixMilli()}, len(m.Paths)
			cmds = append(cmds, cmd)
		}
		cmd.Moves = append(cmd.Moves, m)
		size += len(m.Paths)*len(m.Paths[0]) + len(m.Shot) + len(m.Title)
	}
	return cmds, size / max(1, len(cmds))
}
