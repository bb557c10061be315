// Package drafts keeps what a two-stage draft needs for its full render: its latents, and its place in a chain of
// continued shots.
//
// A continued shot's render waits in the table of overnight renders until the shot before it has a full render. It
// then gets the matching frame, and is released to the queue or the night. Every gateway tries that, and the log
// accepts it once.
package drafts

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const (
	releaseInterval = time.Second
	retryDelay      = 15 * time.Second
	orphanInterval  = time.Minute
)

// Service is safe for concurrent use. All fields are required.
type Service struct {
	*system.System
	Takes       *takes.Desk
	Media       *media.Store
	Frames      *frames.Service
	Submissions *submit.Service

	failures sync.Map // the last failure to release a render, by its jobs.ID
}

type failure struct {
	err error
	at  time.Time
}

// Run releases waiting renders and deletes unused latents until ctx ends.
func (s *Service) Run(ctx context.Context) {
	release, sweep := time.NewTicker(releaseInterval), time.NewTicker(orphanInterval)
	defer release.Stop()
	defer sweep.Stop()
	var orphans map[jobs.ID]bool
	for {
		select {
		case <-ctx.Done():
			return
		case <-release.C:
			s.releaseReady(ctx)
		case <-sweep.C:
			orphans = s.deleteOrphans(ctx, orphans)
		}
	}
}

func (s *Service) following() (rows []dailies.Daily) {
	s.Tables.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		for i := range t.All() {
			if row := &t.All()[i]; row.State == dailies.Following {
				rows = append(rows, *row)
			}
		}
	})
	return rows
}

// releaseReady joins each waiting render whose predecessor has a full render.
func (s *Service) releaseReady(ctx context.Context) {
	rows, indexes := s.following(), map[cluster.User]*Index{}
	for id := range s.failures.Range {
		if !slices.ContainsFunc(rows, func(row dailies.Daily) bool { return row.Job.ID == id }) {
			s.failures.Delete(id)
		}
	}
	for i := range rows {
		row, user := &rows[i], rows[i].Job.ID.User
		if indexes[user] == nil {
			indexes[user] = s.Index(user)
		}
		render := indexes[user].joinable(row.Join.Take)
		if render == nil || s.Now().Sub(s.lastFailure(row.Job.ID).at) < retryDelay {
			continue
		}
		if err := s.join(ctx, row, render); err != nil && cluster.CodeOf(err) != cluster.Stale {
			s.failures.Store(row.Job.ID, failure{err, s.Now()})
		}
	}
}

func (s *Service) lastFailure(id jobs.ID) failure {
	stored, _ := s.failures.Load(id)
	last, _ := stored.(failure)
	return last
}

func (s *Service) join(ctx context.Context, row *dailies.Daily, render *takes.Take) error {
	user := row.Job.ID.User
	source := lineage.Take{
		ID: render.ID, Label: s.Takes.Label(ctx, user, &render.Take), Number: render.Number, Files: []files.File{render.File},
		IsFirstStage: render.Versions.Draft != "", Draft: render.Versions.Draft, Shot: render.CurrentShot(),
	}
	lead, err := submit.LeadInOf(&row.Job)
	if err != nil {
		return err
	}
	frame, err := s.Frames.Save(ctx, user, source, row.Join.Frame, lead)
	if err != nil {
		return err
	}
	if row.Job, err = submit.Joined(row.Job, frame); err != nil {
		return err
	}
	return s.release(ctx, row)
}

// release applies the user's queue limit and GPU allowance to a render that enters the queue.
func (s *Service) release(ctx context.Context, row *dailies.Daily) error {
	if row.Join.Now {
		done, err := s.Submissions.Reserve(row.Job.ID.User, []*submit.Job{submit.Prepared(&row.Job)})
		if err != nil {
			return err
		}
		defer done()
	}
	_, err := web.Commit(ctx, s.Propose, &dailies.Release{Job: row.Job})
	return err
}

// RenderAlone is POST /workshop/dailies/{id}/alone. The render stops waiting, and starts from its draft's own image.
func (s *Service) RenderAlone(c *web.Call) {
	rows, id := s.following(), jobs.ID{User: c.User, Prompt: c.Params["id"]}
	at := slices.IndexFunc(rows, func(row dailies.Daily) bool { return row.Job.ID == id })
	if at < 0 {
		c.Fail(cluster.Errorf(cluster.NotFound, "This render is no longer waiting for another shot."))
		return
	}
	if err := s.release(c, &rows[at]); err != nil {
		c.Fail(err)
		return
	}
	c.JSON([]byte("{}"))
}
