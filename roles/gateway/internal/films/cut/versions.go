package cut

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// versions returns a film's valid versions, with one for each of its renders.
func (s *Service) versions(c *web.Call, f *film.Film) (film.Versions, error) {
	list, err := s.Film.Versions(c, c.User, f.ID)
	if err != nil {
		return nil, err
	}
	for _, file := range s.renderedFiles(c.User) {
		if r := s.recordOf(c, c.User, &file); r != nil && r.Film == f.ID {
			raw, err := json.Marshal(r.document)
			if err != nil {
				return nil, err
			}
			list = list.Add(film.Version{At: file.Created, Reason: film.ReasonRender, Cut: raw, Outline: r.Outline})
		}
	}
	return slices.DeleteFunc(list, func(v film.Version) bool { return v.Outline == nil && parse(v.Cut) == nil }), nil
}

// keepReplaced keeps the state that a save is about to replace: if the request needs that, if the save drops
// several shots or the last one, and otherwise at intervals. In the first case, it returns the version's ID.
func (s *Service) keepReplaced(c *web.Call, f *film.Film, next *document, r *saveRequest) (string, error) {
	old, dropped := cmp.Or(parse(f.Cut), &document{}), 0
	for i := range old.Shots {
		if !slices.ContainsFunc(next.Shots, func(s shot) bool { return s.ID == old.Shots[i].ID }) {
			dropped++
		}
	}
	switch {
	case r.Restore != "" || r.KeepPrevious && len(old.Shots) > 0:
		return s.Film.Keep(c, c.User, f)
	case len(old.Shots) == 0:
	case dropped > 1 || len(next.Shots) == 0:
		_, _ = s.Film.Keep(c, c.User, f) // Editing must still work when there is no room for versions.
	default:
		s.Film.KeepIfDue(c, c.User, f)
	}
	return "", nil
}

// replacedVersion returns the ID of the version that a restore kept when it replaced this revision.
func (s *Service) replacedVersion(c *web.Call, filmID, revision string) (string, error) {
	list, err := s.Film.Versions(c, c.User, filmID)
	for _, v := range list {
		if v.Outline != nil && revisionOf(&film.Film{Title: v.Outline.Title, Cut: v.Cut}) == revision {
			return v.ID, nil
		}
	}
	return "", cmp.Or[error](err, errChanged)
}

type versionView struct {
	ID      string  `json:"id"`
	At      int64   `json:"at"`
	Reason  string  `json:"reason"`
	Shots   int     `json:"shots"`
	Seconds float64 `json:"seconds"`
}

// versionViews lists the versions of a request's film, the newest first.
func (s *Service) versionViews(c *web.Call) ([]versionView, error) {
	f, err := s.Film.Selected(c)
	if err != nil {
		return nil, err
	}
	list, err := s.versions(c, &f)
	views := make([]versionView, len(list))
	for i, v := range list {
		d := cmp.Or(parse(v.Cut), &document{})
		views[i] = versionView{v.ID, v.At, v.Reason, len(d.Shots), secondsOf(d.Shots)}
	}
	slices.SortStableFunc(views, func(a, b versionView) int { return cmp.Compare(b.At, a.At) })
	return views, err
}

// atVersion returns the library as restoring a version would leave it. A version without a cut keeps the present one.
func (s *Service) atVersion(c *web.Call, lib *library, id string) (*library, film.Version, error) {
	if id == "" || lib.filmErr != nil {
		return lib, film.Version{}, lib.filmErr
	}
	list, err := s.versions(c, &lib.film)
	at := list.Index(id)
	if at < 0 {
		return nil, film.Version{}, cmp.Or[error](err, cluster.Errorf(cluster.NotFound, "This version of your film is no longer available."))
	}
	earlier := *lib
	earlier.film = lib.film.With(list[at])
	return &earlier, list[at], nil
}
