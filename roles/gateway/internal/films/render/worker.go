package render

import (
	"context"
	"errors"
	"math"
	"slices"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
)

// job is a render or a proxy. The Service's lock guards steps, status, spent, began and cancel.
type job struct {
	id      string
	user    cluster.User
	account string
	proxy   bool
	wanted  func() bool // nil if it always is
	encoder *encoder
	result  string // the new take's ID, which the last step sets

	steps  []step // those that are left, including a running one
	status status
	spent  time.Duration
	began  time.Time          // of the running step
	cancel context.CancelFunc // set while a step runs
}

// enqueue adds a job unless it can't finish. It requires the lock.
func (s *Service) enqueue(j *job) error {
	if seconds := costOf(j.steps) * s.queue.speed; seconds > timeLimit.Seconds() {
		return cluster.Errorf(cluster.TooLarge, "This would take the server about %.0f minutes, and the limit is %.0f. %s", math.Ceil(seconds/60), timeLimit.Minutes(), j.advice())
	}
	s.queue.add(j)
	if s.queue.secondsLeft(j) > maxWait.Seconds() {
		s.queue.remove(j)
		return cluster.Errorf(cluster.Unavailable, "The server has so many videos to render that this would take over %.0f hours. Try again later.", maxWait.Hours())
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return nil
}

// statusOf requires the lock.
func (s *Service) statusOf(j *job) status {
	out := j.status
	if s.queue.contains(j) {
		out.Seconds, out.Others = int(math.Ceil(s.queue.secondsLeft(j)-s.secondsIntoTurn())), len(s.queue.users)-1
		if out.State == waiting {
			out.Ahead = slices.Index(s.queue.users, j.user)
		}
	}
	return out
}

// secondsIntoTurn is how much of the running step's expected time has passed. It requires the lock.
func (s *Service) secondsIntoTurn() float64 {
	j := s.queue.next()
	if j.cancel == nil {
		return 0
	}
	return min(time.Since(j.began).Seconds(), 0.9*j.steps[0].cost*s.queue.speed)
}

// fail ends a job that is queued. It requires the lock.
func (s *Service) fail(j *job, message string) {
	if s.queue.contains(j) {
		j.status.State, j.status.Error = failed, message
		s.dequeue(j)
	}
}

// dequeue stops a job and deletes its temporary files. It requires the lock.
func (s *Service) dequeue(j *job) {
	s.queue.remove(j)
	if j.cancel != nil {
		j.cancel() // runStep calls this again.
		return
	}
	e := j.encoder
	j.encoder, j.steps = nil, nil
	s.cleaning.Go(func() {
		if err := e.close(); err != nil {
			s.cfg.Logger.Warn("could not delete a render's temporary files", "err", err)
		}
	})
}

// Run works on the queue until ctx ends.
func (s *Service) Run(ctx context.Context) {
	sweep := time.NewTicker(sweepInterval)
	defer sweep.Stop()
	for ctx.Err() == nil {
		wake := s.wake
		if s.runStep(ctx) {
			wake = make(chan struct{})
			close(wake)
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-sweep.C:
			s.sweepProxies()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.queue.all() {
		s.fail(j, "The server restarted. Try again.")
	}
	for key := range s.proxies {
		s.dropProxy(key)
	}
	s.cleaning.Wait()
}

// runStep gives the next participant their turn, and reports whether there was one.
func (s *Service) runStep(ctx context.Context) bool {
	s.mu.Lock()
	j := s.queue.next()
	if j == nil {
		s.mu.Unlock()
		return false
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeLimit-j.spent, errTooSlow)
	defer cancel()
	j.cancel, j.began, j.status.State = cancel, time.Now(), rendering
	step := j.steps[0]
	s.mu.Unlock()

	err := context.Canceled
	if s.cfg.Account(j.user) == j.account && (j.wanted == nil || j.wanted()) {
		err = step.run(ctx)
	}
	took := time.Since(j.began)

	s.mu.Lock()
	defer s.mu.Unlock()
	j.cancel = nil
	s.queue.endTurn(j.user)
	switch {
	case !s.queue.contains(j): // It was stopped.
		s.dequeue(j)
	case err != nil:
		s.fail(j, s.explain(j, err))
	default:
		s.queue.measure(step.cost, took.Seconds())
		j.steps, j.spent, j.status.Rendered = j.steps[1:], j.spent+took, step.frames
		if len(j.steps) == 0 {
			j.status.State, j.status.Take = done, j.result
			s.dequeue(j)
		}
	}
	return true
}

func (j *job) advice() string {
	if j.proxy {
		return "Upload a shorter clip, or an H.264 MP4."
	}
	return "Shorten the cut, or use Export for editing."
}

// explain turns a failure into a message for the participant.
func (s *Service) explain(j *job, err error) string {
	var known *cluster.Error
	var clip *clipError
	switch {
	case errors.Is(err, context.Canceled):
		return "The render was stopped."
	case errors.Is(err, ffmpeg.ErrUnavailable):
		return errNoFFmpeg.Error()
	case errors.Is(err, errTooSlow):
		return errTooSlow.Error() + " " + j.advice()
	case errors.Is(err, ffmpeg.ErrBusy), errors.Is(err, ffmpeg.ErrTooSlow):
		return "The server is busy with other videos. Try again in a moment."
	}
	s.cfg.Logger.Warn("could not render a video", "proxy", j.proxy, "err", err)
	cause := "The file may be corrupt, or in an unsupported format."
	if errors.As(err, &known) {
		cause = known.Error()
	}
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return "The server ran out of temporary space. Tell your instructor. " + j.advice()
	case errors.As(err, &clip) && !j.proxy:
		return clip.describe() + " " + cause
	case known != nil || j.proxy:
		return cause
	}
	return "The render failed. Try again, or use Export for editing."
}
