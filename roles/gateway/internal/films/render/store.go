package render

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	rows "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// deliver adds a finished render to its film's takes. Every attempt uses the same name, so only one can add it.
func (s *Service) deliver(ctx context.Context, j *job, e *encoder) error {
	if err := e.makePoster(ctx); err != nil {
		return err
	}
	f, err := s.storeFiles(ctx, e)
	if err != nil {
		return err
	}
	f.Place, f.Created = placeOf(e.Title, e.id), s.cfg.Now().UnixMilli()
	s.mu.Lock()
	j.status.Take = takes.FileID(&f)
	now := s.statusOf(j)
	s.mu.Unlock()
	if held, err := s.renew(ctx, j, now); !held {
		return cmp.Or(err, context.Canceled)
	}
	if err := s.cfg.Cuts.RecordRender(ctx, j.user, f.Ref, e.Timeline); err != nil {
		s.cfg.Logger.Warn("could not record what a rendered cut shows", "err", err)
	}
	ctx, cancel := context.WithTimeout(ctx, leaseDuration/2)
	defer cancel()
	move := rows.Move{Paths: []string{f.Place.Path()}, Shot: film.RendersShot(j.film), Title: "Rendered cuts"}
	_, err = s.cfg.Propose.Propose(ctx, &files.Adopt{User: j.user, Files: []files.File{f}}, &rows.MoveTakes{User: j.user, At: f.Created, Moves: []rows.Move{move}})
	if !s.hasTake(j.user, now.Take) {
		return cmp.Or(err, errors.New("the rendered file was not added"))
	}
	return nil
}

// storeFiles stores the movie and its poster as blobs.
func (s *Service) storeFiles(ctx context.Context, e *encoder) (f files.File, err error) {
	movie, size, d, err := e.openMovie(ctx)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, movie.Close()) }()
	poster, posterSize, err := e.workspace.Open(posterName, maxPoster)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, poster.Close()) }()

	own := s.cfg.Quotas.Of(e.user)
	if err := own.Room(size); err != nil {
		return f, err
	}
	if f.Ref, f.Size, err = s.cfg.Blobs.Put(ctx, movie, size); err != nil {
		return f, err
	}
	own.Lately(size)
	f.Proxies.Millis = int64(math.Ceil(d.Seconds * 1000))
	f.Proxies.Poster, _, err = s.cfg.Blobs.Put(ctx, poster, posterSize)
	return f, err
}

// hasTake includes deleted takes that can be restored.
func (s *Service) hasTake(u cluster.User, id string) (found bool) {
	check := func(f *files.File) { found = found || f.Place.Subfolder == cut.RenderFolder && takes.FileID(f) == id }
	s.cfg.Tables.Files(func(t *files.Table) {
		t.Results(u, check)
		t.Binned(u, check)
	})
	return found
}

const maxFileTitle = 120 // bytes

// placeOf names a render "TITLE (ID).mp4". Marks and notes are kept by name, so a name must never be reused.
func placeOf(title, id string) files.Place {
	title = saved.RemoveKeysFromText(cut.ShownTitle(title), nil) // Viewers see file names unfiltered.
	stem := cmp.Or(strings.Trim(cluster.Clip(title, maxFileTitle), ". "), "Cut")
	return files.Place{Area: files.Output, Subfolder: cut.RenderFolder, Name: parcel.Name(stem + " (" + id + ").mp4")}
}
