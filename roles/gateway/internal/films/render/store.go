package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	rows "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// The shot that holds a participant's rendered cuts.
const shotKey, shotTitle = film.RenderedCuts, "Rendered cuts"

// deliver stores a finished render and returns the ID of the new take.
func (s *Service) deliver(ctx context.Context, j *job, e *encoder) (take string, err error) {
	if err := e.makePoster(ctx); err != nil {
		return "", err
	}
	f, err := s.storeFiles(ctx, e)
	if err != nil {
		return "", err
	}
	if s.cfg.Account(j.user) != j.account {
		return "", context.Canceled
	}
	if err := s.cfg.Record(ctx, j.user, f.Ref, e.Timeline); err != nil {
		s.cfg.Logger.Warn("could not record what a rendered cut shows", "err", err)
	}
	return s.addTake(ctx, j.user, f, e.Title)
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

// addTake adds the file to the shot of rendered cuts.
func (s *Service) addTake(ctx context.Context, user cluster.User, f files.File, title string) (string, error) {
	f.Created = s.cfg.Now().UnixMilli()
	var err error
	if f.Place, err = s.adopt(ctx, user, f, title); err != nil {
		return "", err
	}
	move := &rows.MoveTakes{User: user, At: f.Created, Moves: []rows.Move{{Paths: []string{f.Place.Path()}, Shot: shotKey, Title: shotTitle}}}
	if _, err := web.Commit(context.WithoutCancel(ctx), s.cfg.Propose, move); err != nil { // it is still a take, without a shot
		s.cfg.Logger.Debug("could not put a rendered cut into its shot", "err", err)
	}
	return takes.FileID(&f), nil
}

const (
	maxFileTitle = 120 // bytes
	maxNumbered  = 999 // renders with one title
)

var repeatedDots = regexp.MustCompile(`\.{2,}`)

// adopt stores the file as "TITLE.mp4", or as "TITLE (2).mp4" and so on if that name is in use.
func (s *Service) adopt(ctx context.Context, user cluster.User, f files.File, title string) (files.Place, error) {
	// /view refuses a name with two dots in a row.
	stem := strings.TrimRight(repeatedDots.ReplaceAllString(cluster.Clip(title, maxFileTitle), "."), ". ")
	stem = cmp.Or(strings.TrimLeft(stem, ". "), "Cut")
	for n := 1; n <= maxNumbered; n++ {
		suffix := ""
		if n > 1 {
			suffix = fmt.Sprintf(" (%d)", n)
		}
		f.Place = files.Place{Area: files.Output, Subfolder: cut.RenderFolder, Name: parcel.Name(stem + suffix + ".mp4")}
		if _, inUse := s.cfg.Frames.Media.UserFile(user, f.Place.Path()+" [output]"); inUse {
			continue
		}
		outcome, err := web.Commit(ctx, s.cfg.Propose, &files.Adopt{User: user, Files: []files.File{f}})
		if err != nil {
			return f.Place, err
		}
		var added []files.Place
		if err := outcome.Decode(&added); err != nil || slices.Contains(added, f.Place) {
			return f.Place, err
		}
	}
	return f.Place, errors.New("the render's file name is in use")
}
