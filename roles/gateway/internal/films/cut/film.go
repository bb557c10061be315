package cut

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Title returns the title in a participant's saved cut, or "" if it was never named or can't be read.
func (s *Service) Title(ctx context.Context, u cluster.User) string {
	if d, _, _ := s.read(ctx, u); d != nil && d.Title != defaultTitle {
		return d.Title
	}
	return ""
}

// title returns the title that the film and the cut share.
func (l *library) title() string { return cmp.Or(oneLine(l.film.Title), defaultTitle) }

func (s *Service) renameFilm(c *web.Call, title string) error {
	if title == defaultTitle {
		title = ""
	}
	return s.Film.Update(c, func(f *film.Film, _ *shots.List) error {
		f.Title = title
		return nil
	})
}

var errUnchanged = errors.New("the cut is unchanged")

// FollowFilm applies an edit of the film to the caller's saved cut, if they have one.
func (s *Service) FollowFilm(c *web.Call, change film.Change) error {
	err := s.Documents.Update(c, documentPath, func() ([]byte, error) {
		d, revision, err := s.read(c, c.User)
		if d == nil || err != nil {
			return nil, cmp.Or(err, errUnchanged)
		}
		if change.Title != nil {
			d.Title = cmp.Or(oneLine(*change.Title), defaultTitle)
		}
		if change.Format {
			d.Format = &format{FollowsFilm: true}
		}
		raw, err := json.Marshal(d)
		if revisionOf(raw) == revision {
			return nil, errUnchanged
		}
		return raw, err
	})
	if errors.Is(err, errUnchanged) {
		return nil
	}
	return err
}
