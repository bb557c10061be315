// Package render turns a participant's cut into one MP4 file, which becomes a take. It uses the
// server's CPU, renders one cut at a time, and keeps its queue in memory.
package render

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gateway/internal/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/internal/frames"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Limits of one render.
const (
	MaxMinutes = 10 // of the cut
	MaxRequest = 1 << 10
	timeLimit  = 30 * time.Minute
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
	errTooSlow  = cluster.Errorf(cluster.Unavailable, "The render was stopped after %.0f minutes. Shorten the cut, or use Export for editing.", timeLimit.Minutes())
)

// Config of a Service. All fields are required.
type Config struct {
	Timeline func(*web.Call) (cut.Timeline, error)
	// KeepVersion adds the timeline to the caller's earlier versions.
	KeepVersion func(*web.Call, *cut.Timeline) error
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
	cfg  Config
	wake chan struct{}

	mu     sync.Mutex
	queue  []*job                // the first is being rendered, or is about to be
	latest map[cluster.User]*job // waiting, rendering or ended
}

type job struct {
	user     cluster.User
	account  string
	timeline cut.Timeline
	status   status
	cancel   context.CancelFunc // set while it is rendered
}

// status is the JSON of a participant's latest render. State is empty if there is none.
type status struct {
	State      string `json:"state"`
	Ahead      int    `json:"ahead,omitempty"` // other people's renders
	Frames     int64  `json:"frames,omitempty"`
	Rendered   int64  `json:"rendered,omitempty"`
	Take       string `json:"take,omitempty"`
	Error      string `json:"error,omitempty"`
	MaxMinutes int    `json:"max_minutes"`
}

// New returns an idle Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, wake: make(chan struct{}, 1), latest: map[cluster.User]*job{}}
}

// Status is GET /workshop/cut/render.
func (s *Service) Status(c *web.Call) {
	account, out := s.cfg.Account(c.User), status{}
	s.mu.Lock()
	if j := s.latest[c.User]; j != nil && j.account == account {
		out = j.status
		out.Ahead = max(0, slices.Index(s.queue, j))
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
	if err := s.cfg.Quotas.Of(c.User).Admit(quota.Upload{Bytes: maxBytes(&t), Copied: true}); err != nil {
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
	if err := s.cfg.KeepVersion(c, &t); err != nil {
		s.cfg.Logger.Warn("could not keep the version of a cut that is rendered", "err", err)
	}
	j := &job{user: c.User, account: s.cfg.Account(c.User), timeline: t, status: status{State: waiting, Frames: t.Frames()}}
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.queue, s.latest[c.User]) {
		return cluster.Errorf(cluster.Conflict, "Your cut is already being rendered. Wait for it, or stop it first.")
	}
	s.latest[c.User], s.queue = j, append(s.queue, j)
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return nil
}

// Cancel is POST /workshop/cut/render/cancel. It stops the caller's render, or forgets one that has ended.
func (s *Service) Cancel(c *web.Call) {
	if !c.Read(&struct{}{}) {
		return
	}
	s.mu.Lock()
	if j := s.latest[c.User]; j != nil {
		if j.cancel != nil {
			j.cancel()
		}
		s.dequeue(j)
		delete(s.latest, c.User)
	}
	s.mu.Unlock()
	s.Status(c)
}

// dequeue requires the lock.
func (s *Service) dequeue(j *job) {
	s.queue = slices.DeleteFunc(s.queue, func(other *job) bool { return other == j })
}

// Run renders the queued cuts until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		for more := true; more && ctx.Err() == nil; {
			more = s.renderNext(ctx)
		}
	}
}

// renderNext reports whether a cut was queued.
func (s *Service) renderNext(ctx context.Context) bool {
	ctx, cancel := context.WithTimeoutCause(ctx, timeLimit, errTooSlow)
	defer cancel()
	s.mu.Lock()
	if len(s.queue) == 0 {
		s.mu.Unlock()
		return false
	}
	j := s.queue[0]
	j.cancel, j.status.State = cancel, rendering
	s.mu.Unlock()

	take, err := s.render(ctx, j)
	s.mu.Lock()
	defer s.mu.Unlock()
	j.timeline, j.status.State, j.status.Take = cut.Timeline{}, done, take
	if err != nil {
		j.status.State, j.status.Error = failed, s.explain(err)
	}
	s.dequeue(j)
	return true
}

// explain turns a failure into a message for the participant.
func (s *Service) explain(err error) string {
	var known *cluster.Error
	var clip *clipError
	switch {
	case errors.Is(err, context.Canceled):
		return "The render was stopped."
	case errors.Is(err, ffmpeg.ErrUnavailable):
		return errNoFFmpeg.Error()
	case errors.Is(err, errTooSlow):
		return errTooSlow.Error()
	case errors.Is(err, ffmpeg.ErrBusy), errors.Is(err, ffmpeg.ErrTooSlow):
		return "The server is busy with other videos. Try again in a moment."
	}
	s.cfg.Logger.Warn("could not render a cut", "err", err)
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return "The server ran out of temporary space. Shorten the cut, or tell your instructor."
	case errors.As(err, &clip) && errors.As(err, &known):
		return clip.describe() + " " + known.Error()
	case errors.As(err, &clip):
		return clip.describe() + " The file may be corrupt, or in an unsupported format."
	case errors.As(err, &known):
		return known.Error()
	}
	return "The render failed. Try again, or use Export for editing."
}
