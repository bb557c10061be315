// Package render turns a participant's cut into one MP4 file, which becomes a take, and makes proxies
// of uploads that browsers can't play. It uses the server's CPU, on which participants take turns,
// and keeps its queue in memory.
package render

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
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

// Config of a Service. All fields are required.
type Config struct {
	Timeline func(*web.Call) (cut.Timeline, error)
	// Upload returns the whole of an upload as a clip.
	Upload func(*web.Call, files.File) (cut.Clip, error)
	// Record saves the timeline that a file was rendered from.
	Record  func(context.Context, cluster.User, cluster.Ref, *cut.Timeline) error
	Frames  *frames.Service
	Runner  *ffmpeg.Runner
	Blobs   blob.Store
	Quotas  *quota.Book
	Propose cluster.Proposer
	// Account returns a value that changes when a username passes to someone else.
	Account func(cluster.User) string
	Logger  *slog.Logger
	Now     func() time.Time
}

// Service renders cuts while Run runs.
type Service struct {
	cfg      Config
	wake     chan struct{}
	turnCost float64
	cleaning sync.WaitGroup

	mu      sync.Mutex
	queue   *queue
	proxies map[proxyKey]*proxy
	latest  map[cluster.User]*job // waiting, rendering or ended
}

// status is the JSON of a proxy, or of a participant's latest render. State is empty if there is none.
type status struct {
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

// New returns an idle Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, wake: make(chan struct{}, 1), turnCost: turnCost, queue: newQueue(), proxies: map[proxyKey]*proxy{}, latest: map[cluster.User]*job{}}
}

// Status is GET /workshop/cut/render.
func (s *Service) Status(c *web.Call) {
	account, out := s.cfg.Account(c.User), status{}
	s.mu.Lock()
	if j := s.latest[c.User]; j != nil && j.account == account {
		out = s.statusOf(j)
	}
	s.mu.Unlock()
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
	if ffmpeg.Available() != nil {
		return errNoFFmpeg
	}
	t, err := s.cfg.Timeline(c)
	switch {
	case err != nil:
		return err
	case !slices.ContainsFunc(t.Clips, func(clip cut.Clip) bool { return !clip.Gap }):
		return cluster.Errorf(cluster.Invalid, "The cut has no shots to render. Add a take first.")
	case seconds(&t) > MaxMinutes*60:
		return cluster.Errorf(cluster.Invalid, "A rendered cut can be up to %d minutes long. Shorten it, or use Export for editing.", MaxMinutes)
	}
	if err := s.cfg.Quotas.Of(c.User).Admit(quota.Upload{Bytes: s.newEncoder(c.User, &t).maxBytes(), Copied: true}); err != nil {
		return err
	}
	var inputs []blob.Ref
	for i := range t.Clips {
		inputs = append(inputs, t.Clips[i].File.Ref)
	}
	if t.Soundtrack != nil {
		inputs = append(inputs, t.Soundtrack.File.Ref)
	}
	if _, err := s.cfg.Runner.CheckInputs(c, inputs); err != nil {
		return err
	}
	j := s.newJob(c.User, &t)
	e := j.encoder
	j.steps = e.steps(func(ctx context.Context) (err error) {
		j.result, err = s.deliver(ctx, j, e)
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queue.contains(s.latest[c.User]) {
		return cluster.Errorf(cluster.Conflict, "Your cut is already being rendered. Wait for it, or stop it first.")
	}
	if err := s.enqueue(j); err != nil {
		return err
	}
	s.latest[c.User] = j
	return nil
}

// newJob returns a job without steps.
func (s *Service) newJob(user cluster.User, t *cut.Timeline) *job {
	return &job{id: rand.Text(), user: user, account: s.cfg.Account(user), encoder: s.newEncoder(user, t), status: status{State: waiting, Frames: t.Frames()}}
}

func (s *Service) newEncoder(user cluster.User, t *cut.Timeline) *encoder {
	return &encoder{Timeline: t, format: formatOf(t), user: user, frames: s.cfg.Frames, runner: s.cfg.Runner, turnCost: s.turnCost}
}

// Cancel is POST /workshop/cut/render/cancel. It stops the caller's render, or forgets one that has ended.
func (s *Service) Cancel(c *web.Call) {
	if !c.Read(&struct{}{}) {
		return
	}
	s.mu.Lock()
	s.fail(s.latest[c.User], "")
	delete(s.latest, c.User)
	s.mu.Unlock()
	s.Status(c)
}
