package render

import (
	"context"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

const (
	renewInterval = 10 * time.Second
	leaseDuration = time.Minute
	maxAttempts   = 3
)

type renderKey struct {
	user cluster.User
	film string
}

func (s *Service) ageOf(r request) time.Duration {
	return s.cfg.Now().Sub(time.UnixMilli(r.Renewed)).Abs()
}

// progress returns a request's newest status, and its job if that is on this gateway.
func (s *Service) progress(key renderKey, r request) (status, *job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.renders[key]; r.heldBy(j) {
		return s.statusOf(j), j
	}
	if r.active() && s.ageOf(r) > 2*renewInterval {
		r.Seconds, r.Reason = 0, "Its server has stopped responding, so it will start again shortly."
	}
	return r.status, nil
}

// reconcile stops a user's jobs that were cancelled or taken over, saves the progress of the others, and resumes
// at most one abandoned request. It requires the user's lock.
func (s *Service) reconcile(ctx context.Context, u cluster.User) error {
	all, err := s.requests(ctx, u)
	if err != nil {
		return err
	}
	s.mu.Lock()
	for key, j := range s.renders {
		if key.user == u && !all[key.film].heldBy(j) {
			s.fail(j, "")
			delete(s.renders, key)
		}
	}
	s.mu.Unlock()
	abandoned := ""
	for film, r := range all {
		switch now, j := s.progress(renderKey{u, film}, r); {
		case j == nil && r.active() && (r.Gateway == s.cfg.Node || r.History != s.history() || s.ageOf(r) > leaseDuration):
			abandoned = film
		case j != nil && (now.State != r.State || s.ageOf(r) >= renewInterval):
			if _, err := s.renew(ctx, j, now); err != nil {
				return err
			}
		}
	}
	if abandoned == "" {
		return nil
	}
	return s.resume(ctx, u, abandoned, all[abandoned])
}

// renew saves a job's status, and reports whether the job still holds its request.
func (s *Service) renew(ctx context.Context, j *job, now status) (bool, error) {
	return s.update(ctx, j.user, j.film, func(r *request) bool {
		if !r.heldBy(j) {
			return false
		}
		r.status = now
		return true
	})
}

// resume restarts or ends an abandoned request. The attempt is counted before any of its files is opened,
// because they may be what stopped its gateway.
func (s *Service) resume(ctx context.Context, u cluster.User, film string, old request) error {
	next := old
	next.status, next.Gateway, next.Attempt = status{ID: old.ID, State: failed, Frames: old.Frames}, s.cfg.Node, max(1, old.Attempt)+1
	switch {
	case s.hasTake(u, old.Take):
		next.State, next.Take, next.Rendered = done, old.Take, old.Frames
	case old.History != s.history():
		next.Error = "The render was interrupted when the workshop was restored or moved to another server. Render the cut again."
	case old.Attempt >= maxAttempts:
		next.Error = fmt.Sprintf("The server stopped %d times during this render. Tell your instructor, or use Export for editing.", maxAttempts)
	default:
		next.State = waiting
	}
	claimed, err := s.update(ctx, u, film, func(r *request) bool {
		if *r != old {
			return false
		}
		*r = next
		return true
	})
	if !claimed || !next.active() {
		return err
	}
	j, err := s.reopen(ctx, u, film, next)
	if err != nil { // The next reconcile saves the failure.
		j = &job{user: u, film: film, request: next}
		j.status = status{ID: next.ID, State: failed, Error: "The render couldn't be resumed. " + s.explain(j, err)}
	}
	s.track(j)
	return nil
}

func (s *Service) reopen(ctx context.Context, u cluster.User, film string, r request) (*job, error) {
	ctx, cancel := context.WithTimeout(ctx, leaseDuration/2)
	defer cancel()
	raw, err := s.cfg.Films.Documents.Contents(ctx, u, snapshotPath(r.ID), maxSnapshotSize)
	if err != nil {
		return nil, err
	}
	t, err := s.cfg.Cuts.FromSnapshot(ctx, u, film, raw)
	if err != nil {
		return nil, err
	}
	return s.planRender(ctx, u, &t, r)
}

// track makes a job its film's render on this gateway, and queues it unless it has failed.
func (s *Service) track(j *job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := renderKey{j.user, j.film}
	s.fail(s.renders[key], "")
	s.renders[key] = j
	if j.status.active() {
		j.queue.add(j)
	}
}
