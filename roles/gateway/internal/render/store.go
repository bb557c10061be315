package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	rows "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/internal/film"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// The shot that holds a participant's rendered cuts.
const shotKey, shotTitle = film.RenderedCuts, "Rendered cuts"

// workFolder avoids /tmp where it can, because that is often kept in memory.
func workFolder() string {
	if info, err := os.Stat("/var/tmp"); os.Getenv("TMPDIR") == "" && err == nil && info.IsDir() {
		return "/var/tmp"
	}
	return os.TempDir()
}

// render encodes a job's timeline and returns the ID of the new take.
func (s *Service) render(ctx context.Context, j *job) (take string, err error) {
	workspace, err := s.cfg.Runner.NewWorkspace(workFolder())
	if err != nil {
		return "", err
	}
	defer func() {
		if err := workspace.Close(); err != nil {
			s.cfg.Logger.Warn("could not delete a render's temporary files", "err", err)
		}
	}()
	e := &encoder{Timeline: &j.timeline, format: formatOf(&j.timeline), user: j.user, frames: s.cfg.Frames, workspace: workspace}
	e.progress = func(frames int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		j.status.Rendered = frames
	}
	if err := e.encode(ctx); err != nil {
		return "", err
	}
	f, err := s.storeFiles(ctx, j, workspace)
	if err != nil {
		return "", err
	}
	if s.cfg.Account(j.user) != j.account {
		return "", context.Canceled
	}
	if err := s.cfg.Record(ctx, j.user, f.Ref, &j.timeline); err != nil {
		s.cfg.Logger.Warn("could not record what a rendered cut shows", "err", err)
	}
	return s.addTake(ctx, j.user, f, j.timeline.Title)
}

// storeFiles checks the movie, and stores it and its poster as blobs.
func (s *Service) storeFiles(ctx context.Context, j *job, workspace *ffmpeg.Workspace) (f files.File, err error) {
	movie, size, err := workspace.Open(movieName, maxBytes(&j.timeline))
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, movie.Close()) }()
	d, err := mediafile.Describe(ctx, movie, size)
	if err != nil {
		return f, err
	}
	if d.Frames != j.timeline.Frames() {
		return f, fmt.Errorf("the render has %d frames instead of %d", d.Frames, j.timeline.Frames())
	}
	poster, posterSize, err := workspace.Open(posterName, maxPoster)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, poster.Close()) }()

	own := s.cfg.Quotas.Of(j.user)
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
