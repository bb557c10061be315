package cut

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Export holds a cut and what an export needs to know about the takes around it.
type Export struct {
	Film     film.Film
	ShotIDs  map[string]string // by take ID
	Updates  []Update          // on offer
	Timeline Timeline
	Saved    bool              // false if Timeline was made from the starred takes
	Starred  []string          // the IDs of all starred takes, in the order in which their shots were begun
	Finals   map[string]string // the ID of each draft's overnight final
	Drafts   map[string]string // the ID of each final's draft, which is always older
	Comments []Comment         // on renders
	Names    map[string]string // the name to show for each ID
	Missing  []files.File      // lost or on an offline server; Timeline has gaps in their place

	BrokenJoins     int  // that the Cut page marks
	DraftsRendering bool // every draft in Timeline has an unfinished full render
}

// Export returns the caller's cut. It fails if an available file can't be read, and then only Timeline, Saved, Comments and Updates are missing.
func (s *Service) Export(c *web.Call) (Export, error) { return s.export(c, s.library(c)) }

// ExportOf is Export for any of the caller's films, including deleted ones that can be restored.
func (s *Service) ExportOf(c *web.Call, filmID string) (Export, error) {
	lib := s.libraryOf(c, filmID)
	if cluster.CodeOf(lib.filmErr) == cluster.NotFound {
		lib.film, lib.filmErr = s.Film.CurrentOrDeleted(c, c.User, filmID)
	}
	return s.export(c, lib)
}

func (s *Service) export(c *web.Call, lib *library) (Export, error) {
	e := Export{Film: lib.film, ShotIDs: map[string]string{}, Drafts: lib.drafts, Finals: map[string]string{}, Names: map[string]string{}}
	begun := map[string]int{} // the position of each shot
	position := func(id string) int { return begun[cmp.Or(lib.sources[id].shot, id)] }
	for i, src := range slices.SortedFunc(maps.Values(lib.sources), oldestFirst) {
		e.Names[src.id], e.ShotIDs[src.id] = src.name, src.shot
		if position(src.id) == 0 {
			begun[cmp.Or(src.shot, src.id)] = i + 1
		}
		if src.starred() && src.file.Place.Subfolder != RenderFolder && lib.film.Has(src.shot) {
			e.Starred = append(e.Starred, src.id)
		}
		if final := lib.finals[src.id]; final != nil {
			e.Finals[src.id] = final.id
		}
	}
	slices.SortStableFunc(e.Starred, func(a, b string) int { return cmp.Compare(position(a), position(b)) })
	t, revision, err := s.current(c, lib)
	e.Missing = lib.leaveGaps(&t, func(clip *Clip, ref cluster.Ref) bool {
		return (clip.Gap || clip.unreadable) && blob.Unavailable(c.Life, s.Blobs, ref)[ref]
	})
	if err = cmp.Or(err, lib.filmErr, t.checkReadable()); err == nil {
		e.Timeline, e.Saved, e.Comments = t, revision != "", s.comments(c, lib, &t)
		updates := lib.updates(c, &t)
		rendering, _ := s.unfinishedWork(c.User)
		e.BrokenJoins = len(s.joinsToMend(c, c.User, lib, &t, updates))
		e.DraftsRendering = !slices.ContainsFunc(t.Clips, func(c Clip) bool { return c.Draft && !rendering[c.Take] })
		e.Updates = slices.DeleteFunc(updates, func(u Update) bool { return u.From == u.To })
		e.Timeline.moveJoins(lib.continuedClips(&t))
	}
	return e, err
}
