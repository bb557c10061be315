package film

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// formatPath holds the class defaults under which work began, if they changed before a film was saved. The agent's
// courses package writes it.
const formatPath = ".workshop/format.json"

// sourcePath matches the separate film and cut of earlier releases, and the copies that restoring a participant's
// files adds beside documents that have changed.
var sourcePath = regexp.MustCompile(`^\.workshop/(films|film|cut)` + copySuffix)

const copySuffix = `( \((?:restored|salvaged)(?: \d+)?\))?\.json$`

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
	format, err := s.startingFormat(ctx, u)
	if err != nil {
		return nil, err
	}
	all := &collection{}
	if src.films != "" {
		all.saved, err = s.decode(ctx, u, src.films, all)
	} else {
		all, err = s.readEarlierRelease(ctx, u, src.suffix)
	}
	all.Films = all.Films[:min(len(all.Films), 5*maxFilms)]
	all.Films = slices.DeleteFunc(all.Films, func(f *Film) bool { return f == nil || !validID.MatchString(f.ID) })
	for _, f := range all.Films {
		f.Format, f.Deleted = f.or(format), max(0, f.Deleted)
	}
	return all, err
}

func (s Store) readEarlierRelease(ctx context.Context, u cluster.User, suffix string) (*collection, error) {
	var old struct {
		Film
		References []Reference
	}
	var edit struct{ Title string }
	_, filmErr := s.decode(ctx, u, ".workshop/film"+suffix+".json", &old)
	raw, cutErr := s.decode(ctx, u, ".workshop/cut"+suffix+".json", &edit)
	old.ID = FirstID
	if json.Valid(raw) {
		old.Cut, old.OwnCutFormat = raw, true
	}
	if edit.Title != DefaultTitle {
		old.Title = cmp.Or(old.Title, edit.Title)
	}
	return &collection{Films: []*Film{&old.Film}, References: old.References}, cmp.Or(filmErr, cutErr)
}

// startingFormat returns the format of work that has none of its own.
func (s Store) startingFormat(ctx context.Context, u cluster.User) (Format, error) {
	var f Format
	raw, err := s.decode(ctx, u, formatPath, &f)
	if raw == nil {
		return s.classFormat(), err
	}
	return f.or(s.classFormat()), err
}

func (s Store) classFormat() Format {
	class := s.Tables.Course()
	defaults := class.Defaults.OrStandard()
	return Format{Shape: defaults.Shape, FPS: defaults.FPS, FormatSince: class.FormatSince}
}
