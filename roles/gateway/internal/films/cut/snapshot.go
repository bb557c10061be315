package cut

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// snapshot is a timeline that later edits of its film don't affect.
type snapshot struct {
	document
	Outline *film.Outline     `json:"outline"`
	Output  format            `json:"output"`
	Names   map[string]string `json:"names"`           // by ID, of the files that weren't gaps
	Joins   []int             `json:"joins,omitempty"` // see Timeline.movedJoins
}

// Snapshot encodes the timeline for FromSnapshot.
func (t *Timeline) Snapshot() ([]byte, error) {
	names := map[string]string{}
	for _, c := range t.Inputs() {
		names[takes.SourceID(&c.File)] = c.Label()
	}
	return json.Marshal(snapshot{*documentOf(t), t.Outline, format{Rate: t.Rate, Width: t.Width, Height: t.Height}, names, t.movedJoins()})
}

// Inputs returns the clips and the soundtrack, without gaps.
func (t *Timeline) Inputs() []Clip {
	clips := slices.Clone(t.Clips)
	if t.Soundtrack != nil {
		clips = append(clips, t.Soundtrack.Clip)
	}
	return slices.DeleteFunc(clips, func(c Clip) bool { return c.Gap })
}

// FromSnapshot resolves an untrusted snapshot against its owner's files, including deleted takes that can be restored.
// It fails if the film or one of the files is permanently missing.
func (s *Service) FromSnapshot(ctx context.Context, u cluster.User, filmID string, raw []byte) (Timeline, error) {
	var saved snapshot
	if !film.Fits(raw) || json.Unmarshal(raw, &saved) != nil || saved.validate() != nil || saved.Format == nil || saved.Output.FollowsFilm || !saved.Output.valid() {
		return Timeline{}, cluster.Errorf(cluster.Invalid, "Its copy of the cut is missing or corrupt.")
	}
	lib := &library{sources: map[string]*source{}, blobs: s.Blobs, describe: s.Media.Describe}
	lib.film.OwnCutFormat = true
	own := s.Media.Uploads(u)
	s.Tables.Files(func(t *files.Table) {
		own = append(own, t.Files(u, files.Output)...)
		t.Binned(u, func(f *files.File) { own = append(own, *f) })
	})
	for _, f := range own {
		if id := takes.SourceID(&f); saved.Names[id] != "" {
			lib.sources[id] = &source{id: id, name: oneLine(saved.Names[id]), file: media.WithoutLostProxies(s.Blobs, f)}
		}
	}
	d := saved.document
	d.Format = &saved.Output
	t := lib.resolve(ctx, &d)
	t.Film, t.Outline, t.followsFilm = filmID, saved.Outline, saved.Format.FollowsFilm
	for i := range t.Clips {
		t.Clips[i].saved = saved.Shots[i]
	}
	t.moveJoins(saved.Joins)
	films, err := s.Film.ListWithDeleted(ctx, u)
	if err == nil && !slices.ContainsFunc(films, func(f film.Film) bool { return f.ID == filmID }) {
		err = cluster.Errorf(cluster.NotFound, "Its film was deleted.")
	}
	err = cmp.Or(err, t.checkReadable())
	for _, c := range t.Inputs() {
		delete(saved.Names, takes.SourceID(&c.File))
	}
	for _, name := range saved.Names {
		err = cmp.Or[error](err, cluster.Errorf(cluster.NotFound, "%s was deleted or replaced.", oneLine(name)))
	}
	return t, err
}
