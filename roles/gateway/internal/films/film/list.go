package film

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/idempotency"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// listedFilm is an entry in the list of films.
type listedFilm struct {
	ID      string `json:"id"`
	Title   string `json:"title"`
	Shape   string `json:"shape"`
	FPS     int    `json:"fps"`
	Deleted int64  `json:"deleted,omitempty"`
}

type listView struct {
	ID         string       `json:"id,omitempty"` // of the film that the request created
	Films      []listedFilm `json:"films"`
	Defaults   Format       `json:"defaults"` // of a new film
	MaxFilms   int          `json:"max_films"`
	MaxDeleted int          `json:"max_deleted"`
	ReadOnly   string       `json:"read_only,omitempty"` // why films can't be edited now
}

// GetList is GET /workshop/films.
func (s *Service) GetList(c *web.Call) { s.answerList(c, "", nil) }

func (s *Service) answerList(c *web.Call, created string, err error) {
	all, loadErr := s.load(c, c.User)
	if err = cmp.Or(err, loadErr); err != nil {
		c.Fail(err)
		return
	}
	out := listView{ID: created, Defaults: s.classFormat(), MaxFilms: maxFilms, MaxDeleted: maxDeleted}
	for _, f := range all.Films {
		out.Films = append(out.Films, listedFilm{f.ID, f.Title, f.Shape, f.FPS, f.Deleted})
	}
	if err := s.checkWritable(); err != nil {
		out.ReadOnly = cluster.MessageOf(err)
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Answer(out)
}

var errTooManyFilms = invalid("You can have up to %d films. Delete one first.", maxFilms)

// Create is POST /workshop/films with any of title, shape and fps.
func (s *Service) Create(c *web.Call) {
	var r filmEdit
	if !c.Read(&r) {
		return
	}
	id := strings.ToLower(cmp.Or(strings.ReplaceAll(idempotency.ID(c), "-", ""), rand.Text())[:10])
	s.answerList(c, id, s.updateAll(c, c.User, func(all *collection, _ *shots.List) error {
		if all.byID(id) != nil { // a repeated request
			return nil
		}
		if len(all.live()) >= maxFilms {
			return errTooManyFilms
		}
		f := &Film{ID: id, Format: s.classFormat()}
		f.FormatSince, all.Films = s.Now().UnixMilli(), append(all.Films, f)
		return s.applyEdit(f, r)
	}))
}

// Delete is POST /workshop/films/delete with {"id"}. With "undo", it restores the film.
func (s *Service) Delete(c *web.Call) {
	var r struct {
		ID   string `json:"id"`
		Undo bool   `json:"undo"`
	}
	if !c.Read(&r) {
		return
	}
	var purged string
	err := s.updateAll(c, c.User, func(all *collection, list *shots.List) error {
		switch f, count := all.byID(r.ID), len(all.live()); {
		case f == nil:
			return cluster.Errorf(cluster.NotFound, "This film no longer exists.")
		case r.Undo == (f.Deleted == 0): // a repeated request
		case r.Undo && count >= maxFilms:
			return errTooManyFilms
		case r.Undo:
			f.Deleted = 0
		case count == 1:
			return invalid("You can't delete your only film. Start a new one first.")
		default:
			f.Deleted = s.Now().UnixMilli()
		}
		purged = all.purge(list)
		return nil
	})
	if err == nil && purged != "" {
		if _, err := web.Commit(c, s.Propose, &files.DeleteDoc{User: c.User, Path: versionsPath(purged)}); err != nil {
			s.Logger.Debug("did not delete a film's versions", "user", c.User, "err", err)
		}
	}
	s.answerList(c, "", err)
}

// purge removes the film that was deleted longest ago, if too many are kept, and returns its ID. Its shots
// with takes are set aside in the first film.
func (all *collection) purge(list *shots.List) string {
	deleted := slices.DeleteFunc(slices.Clone(all.Films), func(f *Film) bool { return f.Deleted == 0 })
	if len(deleted) <= maxDeleted {
		return ""
	}
	oldest := slices.MinFunc(deleted, func(a, b *Film) int { return cmp.Compare(a.Deleted, b.Deleted) })
	for _, key := range list.InUse() {
		if all.owners[key] == oldest {
			all.moveShot(key, all.orFirst("")).Aside = true
		}
	}
	all.Films = slices.DeleteFunc(all.Films, func(f *Film) bool { return f == oldest })
	return oldest.ID
}

// moveShot moves a listed shot to the end of a film.
func (all *collection) moveShot(id string, to *Film) *Shot {
	from := all.owners[id]
	at := from.index(id)
	to.Shots, all.owners[id] = append(to.Shots, from.Shots[at]), to
	from.Shots = slices.Delete(from.Shots, at, at+1)
	return &to.Shots[len(to.Shots)-1]
}

// Open records which film a person's page opens. If its address must name a film and doesn't, or names one that is
// gone, Open returns the ID of the film to show instead.
func (s *Service) Open(c *web.Call) (instead string) {
	all, err := s.load(c, c.User)
	if err != nil {
		return "" // The page reports it.
	}
	id, opened := SelectedID(c), all.orFirst(all.Opened)
	f, err := all.find(id)
	if err != nil || id == "" && len(all.Films) > 1 {
		return opened.ID
	}
	if f == opened || c.ID.LooksAt() != "" || s.Tables.Course().ReadOnly(c.User) {
		return ""
	}
	err = s.updateAll(c, c.User, func(all *collection, _ *shots.List) error {
		all.Opened = id
		return nil
	})
	if err != nil {
		s.Logger.Info("could not record the film that a user opened", "user", c.User, "err", err)
	}
	return ""
}

// Reopen is POST /workshop/films/open?film=ID, which a film's page sends when its owner returns to it.
func (s *Service) Reopen(c *web.Call) {
	s.Open(c)
	s.GetList(c)
}

// Claim puts a shot that is about to get its first job or take in a film. The ID "" selects the first.
func (s *Service) Claim(ctx context.Context, u cluster.User, filmID, shotID string) error {
	f, err := s.Read(ctx, u, filmID)
	if err != nil || len(f.in.Films) == 1 || f.in.owners[shotID] != nil {
		return err
	}
	return s.Update(ctx, u, f.ID, func(f *Film, _ *shots.List) error {
		f.adopt(shotID)
		return nil
	})
}

// SaveFirst wraps a handler that changes the takes on which an unsaved film's format depends.
func (s *Service) SaveFirst(handle func(*web.Call)) func(*web.Call) {
	return func(c *web.Call) {
		if all, err := s.load(c, c.User); err == nil && all.saved == nil {
			_ = s.write(c, c.User, func(*collection) error { return nil }) // Takes can be marked even if films can't be saved.
		}
		handle(c)
	}
}
