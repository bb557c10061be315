package film

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
)

// sourcePath matches the separate film and cut of earlier releases, and the copies that restoring a participant's
// files adds beside documents that have changed.
var sourcePath = regexp.MustCompile(`^\.workshop/(films|film|cut)` + copySuffix)

const copySuffix = `( \((?:restored|salvaged|backup|replaced|lost)(?: \d+)?\))?\.json$`

// source is a copy of a collection, or an earlier release's film and cut. It is merged once, is never changed, and
// remains available as a version.
type source struct {
	films    string // the path of a collection, or ""
	suffix   string // such as " (restored)"
	modified int64
}

// stamp identifies a source's contents.
func (src source) stamp() string { return fmt.Sprint(src.modified, cmp.Or(src.films, src.suffix)) }

// sources returns an earlier release's own documents first, and then the newest copies.
func (s Store) sources(u cluster.User) (list []source) {
	modified := map[source]int64{}
	for _, d := range s.hiddenDocuments(u) {
		if match := sourcePath.FindStringSubmatch(d.Path); match != nil && d.Path != documentPath {
			src := source{suffix: match[2]}
			if match[1] == "films" {
				src.films = d.Path
			}
			modified[src] = max(modified[src], d.Modified)
		}
	}
	for src, at := range modified {
		list = append(list, source{src.films, src.suffix, at})
	}
	slices.SortFunc(list, func(a, b source) int {
		if a.suffix == "" || b.suffix == "" {
			return cmp.Compare(a.suffix, b.suffix)
		}
		return cmp.Compare(b.stamp(), a.stamp())
	})
	return list[:min(len(list), maxRestored)]
}

func (s Store) hiddenDocuments(u cluster.User) (docs []files.Doc) {
	s.Tables.Files(func(t *files.Table) { docs = t.Docs(u, ".workshop") })
	return docs
}

// readSource returns films with valid IDs and complete formats. Merging cleans the rest.
func (s Store) readSource(ctx context.Context, u cluster.User, src source) (*collection, error) {
	var err error
	all := &collection{}
	if src.films != "" {
		all.saved, err = s.decode(ctx, u, src.films, all)
	} else {
		all, err = s.readEarlierRelease(ctx, u, src.suffix)
	}
	all.Films = all.Films[:min(len(all.Films), 5*maxFilms)]
	all.Films = slices.DeleteFunc(all.Films, func(f *Film) bool { return f == nil || !validID.MatchString(f.ID) })
	for _, f := range all.Films {
		f.Deleted = max(0, f.Deleted)
		if f.Shape == "" || f.FPS == 0 || course.CheckFormat(f.Shape, f.FPS) != nil {
			f.Format = f.or(s.startingFormat(u, f.FormatSince))
		}
	}
	return all, err
}

func (s Store) readEarlierRelease(ctx context.Context, u cluster.User, suffix string) (*collection, error) {
	var old struct {
		Film
		References []Reference
	}
	_, filmErr := s.decode(ctx, u, ".workshop/film"+suffix+".json", &old)
	raw, cutErr := s.decode(ctx, u, ".workshop/cut"+suffix+".json", &struct{}{})
	old.ID = FirstID
	if json.Valid(raw) {
		old.Cut, old.OwnCutFormat = raw, true
	}
	old.Title = cmp.Or(old.Title, CutTitle(raw))
	return &collection{Films: []*Film{&old.Film}, References: old.References}, cmp.Or(filmErr, cutErr)
}

// startingFormat returns the class's format at the time that a user's work began, which is no later than since, if
// that isn't 0. It applies until their film is saved.
func (s Store) startingFormat(u cluster.User, since int64) Format {
	began, starred := cmp.Or(since, math.MaxInt64), false
	for _, src := range s.sources(u) {
		began = min(began, src.modified)
	}
	s.Tables.Takes(func(t *takes.Table, ft *files.Table) {
		ft.Results(u, func(f *files.File) {
			take, _ := t.Take(u, f.Place.Path())
			began, starred = min(began, f.Created), starred || take.Mark == takes.Star
		})
	})
	s.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Ended(u) {
			began = min(began, j.Created)
		}
		for _, j := range t.Open(u) {
			began = min(began, j.Created)
		}
	})
	was, standard := s.Tables.Course().DefaultsAt(began), course.Defaults{}.OrStandard()
	// Starring saves the film, so these stars are from before films and class defaults, when a cut had its clips' format.
	return Format{Shape: was.Shape, FPS: was.FPS, OwnCutFormat: starred && was.Shape == standard.Shape && was.FPS == standard.FPS}
}

func (s Store) classFormat() Format {
	defaults := s.Tables.Course().Defaults.OrStandard()
	return Format{Shape: defaults.Shape, FPS: defaults.FPS}
}
