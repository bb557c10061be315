package carry

import (
	"cmp"
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/spreadsheet"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const filmsDir = "Films/"

const outdatedNote = "The cut has changed since the video in this folder was rendered. Select Render cut on the Cut page, then download again.\n"

// exportedFilm is a film with the shots that are planned or have takes in the ZIP.
type exportedFilm struct {
	cut.Export
	cutErr error
	render *packed // the newest that isn't rejected, or nil
}

// films returns the caller's films, the deleted ones last, and gives each take its film and shot number.
func (k *Carrier) films(c *web.Call, list []packed) (out []exportedFilm, _ error) {
	if k.cfg.Films == nil {
		return nil, nil
	}
	stored, err := k.cfg.Films.Film.ListWithDeleted(c, c.User)
	slices.SortStableFunc(stored, func(a, b film.Film) int { return cmp.Compare(a.Deleted, b.Deleted) })
	for _, f := range stored {
		e, cutErr := k.cfg.Films.ExportOf(c, f.ID)
		e.Film.Title = cmp.Or(f.Title, "Untitled film")
		if f.Deleted != 0 {
			e.Film.Title += " (deleted)"
		}
		takesOf := map[string][]*packed{}
		for i := range list {
			shot := e.ShotIDs[list[i].ID]
			takesOf[shot] = append(takesOf[shot], &list[i])
		}
		numbers := e.Film.ShotNumbers()
		// A shot that was begun after the download mustn't restart it.
		e.Film.Shots = slices.DeleteFunc(e.Film.Shots, func(s film.Shot) bool {
			return takesOf[s.ID] == nil && !slices.ContainsFunc(f.Shots, func(planned film.Shot) bool { return planned.ID == s.ID && planned.Title != "" })
		})
		for i := range e.Film.Shots {
			shot, prompt := &e.Film.Shots[i], ""
			for _, p := range slices.Backward(takesOf[shot.ID]) {
				p.Film, p.ShotNumber = e.Film.Title, numbers[shot.ID]
				if prompt == "" || cmp.Or(p.Versions.Draft, p.ID) == shot.Chosen {
					prompt = p.Facts.Prompt
				}
			}
			shot.Prompt = cmp.Or(shot.Prompt, prompt)
		}
		exported := exportedFilm{Export: e, cutErr: cutErr}
		for _, p := range takesOf[film.RendersShot(f.ID)] {
			if p.Mark != "reject" && !p.Absent && (exported.render == nil || p.File.Created > exported.render.File.Created) {
				exported.render = p
			}
		}
		out = append(out, exported)
	}
	return out, err
}

// filmFiles writes a folder for each film, and the list of references. at is when the newest take was made.
func (k *Carrier) filmFiles(ctx context.Context, c *web.Call, films []exportedFilm, all []takes.Take, paths map[files.Place]location, at int64) (out []parcel.File, _ error) {
	folders, comments := uniqueNames{}, k.commentsOf(ctx, c)
	for _, f := range films {
		folder := parcel.Name(f.Film.Title)
		folder = filmsDir + folder + folders.suffix(folder, "") + "/"
		out = append(out, written(folder+"Shots.csv", at, f.Film.CSV()))
		if f.render != nil {
			out = append(out, k.stored(c.Life, folder+parcel.Name(f.Film.Title+".mp4"), f.render.File))
			if f.cutErr == nil && k.cfg.Films.IsOutdated(c, c.User, &f.render.File, &f.Timeline) {
				out = append(out, written(folder+"Render is out of date.txt", at, []byte(outdatedNote)))
			}
		}
		if f.cutErr != nil {
			out = append(out, written(folder+"Cut not included.txt", at, []byte("One of this cut's files couldn't be read. Download again later.\n")))
		}
		t := timelineOf(&f.Export, func(clip *cut.Clip) location {
			found := paths[clip.File.Place]
			if found.Path != "" {
				found.Path = "../../" + found.Path
			}
			return found
		})
		if len(t.events) == 0 {
			continue
		}
		_ = k.useCameraTimecodes(c, &t) // If ffprobe is busy, the remaining clips start at zero.
		t.annotate(all, f.Drafts, comments, c.QueryArgs().GetBool("notes"))
		out = append(out, written(folder+"Cut.otio", at, t.otio()), written(folder+"Cut.edl", at, t.edls()[0]),
			written(folder+sourcesFile, at, k.sources(ctx, c, &t, all, f.Names)))
	}
	rows := [][]string{{"Name", "File"}}
	references, err := k.cfg.Films.Film.References(c, c.User)
	for _, r := range references {
		if f, ok := k.cfg.InputFile(c.User, r.Value); ok && f.Ref == r.Content {
			rows = append(rows, []string{spreadsheet.Text(r.Name), paths[f.Place].Path})
		}
	}
	if len(rows) > 1 {
		out = append(out, written("References.csv", at, spreadsheet.CSV(rows)))
	}
	return out, err
}
