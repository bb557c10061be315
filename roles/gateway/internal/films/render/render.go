// Package render turns a participant's cut into one MP4 file, which becomes a take, and makes proxies
// of uploads that browsers can't play, and light previews. It uses the server's CPU, on which participants take turns.
// A render is a replicated request, which one gateway at a time holds a lease on. Proxies are only a local cache.
package render

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Limits of one render.
const (
	MaxMinutes = 10 // of the cut
	MaxRequest = 1 << 10
	timeLimit  = 30 * time.Minute // of its own turns
	maxWait    = 2 * time.Hour    // as expected when it is queued
)

// The states of a render.
const (
	waiting   = "waiting"
	rendering = "rendering"
	done      = "done"
	failed    = "failed"
)

var (
	errNoFFmpeg = cluster.Errorf(cluster.Unavailable, "Rendering a cut needs ffmpeg, which isn't available on the workshop's server. Ask your instructor to install it, or use Export for editing.")
	errTooSlow  = cluster.Errorf(cluster.Unavailable, "The render was stopped after %.0f minutes.", timeLimit.Minutes())
)

// Cuts resolves and records timelines. It is a *cut.Service.
type Cuts interface {
	Timeline(*web.Call) (cut.Timeline, error)
	FromSnapshot(ctx context.Context, u cluster.User, film string, raw []byte) (cut.Timeline, error)
	WholeClip(context.Context, files.File) (cut.Clip, error)
	RecordRender(context.Context, cluster.User, cluster.Ref, *cut.Timeline) error
}

// Replica names the history of the replicated data.
type Replica interface {
	At() (history string, index uint64)
}

// Config of a Service. All fields but Replica are required.
type Config struct {
	*system.System
	Node    cluster.NodeID
	Replica Replica
	Films   film.Store
	Cuts    Cuts
	Frames  *frames.Service
	Runner  *ffmpeg.Runner
}

// Service renders cuts while Run runs.
type Service struct {
	cfg      Config
	ended    chan struct{} // wakes Run to save a result
	locks    sync.Map      // see lockOf
	turnCost float64
	cleaning sync.WaitGroup

	mu       sync.Mutex
	queue    *queue
	streamed *queue // jobs that read from the backup bucket
	proxies  map[proxyKey]*proxy
	renders  map[renderKey]*job // until their end is saved
}

// status is the JSON of a proxy, or of a film's latest render. State is empty if there is none.
type status struct {
	ID         string `json:"id,omitempty"`
	Reason     string `json:"reason,omitempty"` // why the time left is unknown
	State      string `json:"state"`
	Ahead      int    `json:"ahead,omitempty"`  // turns before its first
	Others     int    `json:"others,omitempty"` // people that it takes turns with
	Seconds    int    `json:"seconds_left,omitempty"`
	Frames     int64  `json:"frames,omitempty"`
	Rendered   int64  `json:"rendered,omitempty"`
	Take       string `json:"take,omitempty"`
	Error      string `json:"error,omitempty"`
	MaxMinutes int    `json:"max_minutes"`
}

func (s status) active() bool { return s.State == waiting || s.State == rendering }

// New returns an idle Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, ended: make(chan struct{}, 1), turnCost: turnCost, queue: newQueue(), streamed: newQueue(), proxies: map[proxyKey]*proxy{}, renders: map[renderKey]*job{}}
}

// Status is GET /workshop/cut/render.
func (s *Service) Status(c *web.Call) {
	f, filmErr := s.cfg.Films.Selected(c)
	all, err := s.requests(c, c.User)
	if err = cmp.Or(filmErr, err); err != nil {
		c.Fail(err)
		return
	}
	out, _ := s.progress(renderKey{c.User, f.ID}, all[f.ID])
	if out.State != done {
		out.Take = "" // It is recorded before it exists.
	}
	out.MaxMinutes = MaxMinutes
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Answer(out)
}

// Start is POST /workshop/cut/render. It queues the cut as it is saved now.
func (s *Service) Start(c *web.Call) {
	if !c.Read(&struct{}{}) {
		return
	}
	if err := s.start(c); err != nil {
		c.Fail(err)
		return
	}
	s.Status(c)
}

func (s *Service) start(c *web.Call) error {
	t, err := s.cfg.Cuts.Timeline(c)
	if err != nil {
		return err
	}
	next := request{status: status{ID: strings.ToLower(rand.Text()[:8])}, Account: s.accountOf(c.User), History: s.history(), Gateway: s.cfg.Node, Attempt: 1}
	j, err := s.planRender(c, c.User, &t, next)
	if err != nil {
		return err
	}
	next.status = j.status
	s.lockOf(c.User).Lock()
	defer s.lockOf(c.User).Unlock()
	if err := s.reconcile(c, c.User); err != nil {
		return err
	}
	if err := s.cfg.Films.Documents.Modify(c, c.User, snapshotPath(next.ID), t.Snapshot); err != nil {
		return err
	}
	saved, err := s.update(c, c.User, t.Film, func(r *request) bool {
		if r.active() {
			return false
		}
		*r = next
		return true
	})
	if !saved {
		s.deleteSnapshot(c, c.User, next.ID)
		return cmp.Or[error](err, cluster.Errorf(cluster.Conflict, "Your cut is already being rendered. Wait for it, or stop it first."))
	}
	s.track(j)
	return nil
}

// planRender returns the job for one attempt at a request, unless it exceeds a limit.
func (s *Service) planRender(ctx context.Context, u cluster.User, t *cut.Timeline, r request) (*job, error) {
	switch {
	case ffmpeg.Available() != nil:
		return nil, errNoFFmpeg
	case !slices.ContainsFunc(t.Clips, func(clip cut.Clip) bool { return !clip.Gap }):
		return nil, cluster.Errorf(cluster.Invalid, "The cut has no clips to render. Add a take first.")
	case seconds(t) > MaxMinutes*60:
		return nil, cluster.Errorf(cluster.Invalid, "A rendered cut can be up to %d minutes long. Shorten it, or use Export for editing.", MaxMinutes)
	}
	j := s.newJob(ctx, u, t)
	e := j.encoder
	j.film, j.request, j.status.ID, e.id = t.Film, r, r.ID, r.ID
	if err := s.cfg.Quotas.Of(u).Admit(quota.Upload{Bytes: e.maxBytes(), Copied: true}); err != nil {
		return nil, err
	}
	if _, err := s.cfg.Runner.CheckInputs(ctx, j.inputs); err != nil {
		return nil, err
	}
	j.steps = e.steps(func(ctx context.Context) error { return s.deliver(ctx, j, e) })
	s.mu.Lock()
	defer s.mu.Unlock()
	return j, s.admit(j)
}

// newJob returns a job without steps.
func (s *Service) newJob(ctx context.Context, user cluster.User, t *cut.Timeline) *job {
	j := &job{id: rand.Text(), user: user, account: s.accountOf(user), encoder: s.newEncoder(user, t), status: status{State: waiting, Frames: t.Frames()}}
	for _, clip := range t.Inputs() {
		j.inputs = append(j.inputs, clip.File.Ref)
	}
	j.queue = s.queueFor(ctx, j)
	return j
}

func (s *Service) newEncoder(user cluster.User, t *cut.Timeline) *encoder {
	return &encoder{Timeline: t, format: formatOf(t), user: user, frames: s.cfg.Frames, runner: s.cfg.Runner, turnCost: s.turnCost}
}

// Cancel is POST /workshop/cut/render/cancel. It stops a film's render, or forgets one that has ended.
// With an ID, it leaves any other render alone.
func (s *Service) Cancel(c *web.Call) {
	var only struct{ ID string }
	if !c.Read(&only) {
		return
	}
	s.lockOf(c.User).Lock()
	defer s.lockOf(c.User).Unlock()
	f, err := s.cfg.Films.Selected(c)
	if err == nil {
		_, err = s.update(c, c.User, f.ID, func(r *request) bool {
			if r.ID == "" || cmp.Or(only.ID, r.ID) != r.ID {
				return false
			}
			*r = request{}
			return true
		})
	}
	if err = cmp.Or(err, s.reconcile(c, c.User)); err != nil {
		c.Fail(err)
		return
	}
	s.Status(c)
}
