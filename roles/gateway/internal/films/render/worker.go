package render

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
)

// job is a render or a proxy. The Service's lock guards queue, steps, status, spent, began and cancel.
type job struct {
	id      string
	user    cluster.User
	account int64
	inputs  []cluster.Ref
	proxy   bool
	light   bool        // the proxy is a light preview
	wanted  func() bool // nil if it always is
	encoder *encoder
	film    string
	request request // as this attempt began

	queue  *queue
	steps  []step // those that are left, including a running one
	status status
	spent  time.Duration
	began  time.Time          // of the running step
	cancel context.CancelFunc // set while a step runs
}

// queueFor keeps jobs that may wait for the bucket apart from the others.
func (s *Service) queueFor(ctx context.Context, j *job) *queue {
	if s.cfg.Runner.FirstStreamed(ctx, j.inputs) >= 0 {
		return s.streamed.lane(j)
	}
	return s.queue.lane(j)
}

// admit refuses a job that couldn't finish if it were queued now. It requires the lock.
func (s *Service) admit(j *job) error {
	if seconds := costOf(j.steps) * s.queue.speed; seconds > timeLimit.Seconds() {
		return cluster.Errorf(cluster.TooLarge, "This would take the server about %.0f minutes, and the limit is %.0f. %s", math.Ceil(seconds/60), timeLimit.Minutes(), j.advice())
	}
	j.queue.add(j)
	defer j.queue.remove(j)
	if j.queue.secondsLeft(j) > maxWait.Seconds() {
		return cluster.Errorf(cluster.Unavailable, "The server has so many videos to render that this would take over %.0f hours. Try again later.", maxWait.Hours())
	}
	return nil
}

// statusOf requires the lock.
func (s *Service) statusOf(j *job) status {
	out := j.status
	if j.queued() && !j.light {
		out.Others = len(j.queue.users) - 1
		if j.queue == s.streamed {
			out.Reason = "Some files are being read from the backup bucket, so the time left is unknown."
		} else {
			out.Seconds = int(math.Ceil(s.queue.secondsLeft(j) - s.secondsIntoTurn()))
		}
		if out.State == waiting {
			out.Ahead = slices.Index(j.queue.users, j.user)
		}
	}
	return out
}

// secondsIntoTurn is how much of the running step's expected time has passed. An overdue step is expected
// to overrun by as much again, so the result can be negative. It requires the lock.
func (s *Service) secondsIntoTurn() float64 {
	j := s.queue.next()
	if j.cancel == nil {
		return 0
	}
	elapsed, expected := time.Since(j.began).Seconds(), j.steps[0].cost*s.queue.speed
	return min(elapsed, 0.9*expected) - max(0, elapsed-expected)
}

// fail ends a job that is queued. It requires the lock.
func (s *Service) fail(j *job, message string) {
	if j.queued() {
		j.status.State, j.status.Error = failed, message
		s.dequeue(j)
	}
}

// dequeue stops a job and deletes its temporary files. It requires the lock.
func (s *Service) dequeue(j *job) {
	j.queue.remove(j)
	signal(s.ended)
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

// Run works on the queues and follows the saved requests until ctx ends. Unfinished requests stay saved.
func (s *Service) Run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { s.work(ctx, s.queue) })
	running.Go(func() { s.work(ctx, s.streamed) })
	running.Go(func() { s.maintainPreviews(ctx) })
	for poll, sweep := time.Tick(time.Second), time.Tick(sweepInterval); ctx.Err() == nil; {
		for _, person := range s.peopleWithRenders() {
			if lock := s.lockOf(person.Name); lock.TryLock() {
				running.Go(func() {
					defer lock.Unlock()
					if err := s.reconcile(ctx, person.Name); err != nil {
						s.cfg.Logger.Debug("could not update a render request", "user", person.Name, "err", err)
					}
				})
			}
		}
		select {
		case <-ctx.Done():
		case <-poll:
		case <-s.ended:
		case <-sweep:
			s.sweepProxies()
		}
	}
	running.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.renders)
	for _, j := range s.queuedJobs() {
		s.fail(j, "The server restarted. Try again.")
	}
	for key := range s.proxies {
		s.dropProxy(key)
	}
	s.cleaning.Wait()
}

// queuedJobs leaves out previews. It requires the lock.
func (s *Service) queuedJobs() []*job { return append(s.queue.all(), s.streamed.all()...) }

func (s *Service) work(ctx context.Context, q *queue) {
	for ctx.Err() == nil {
		if !s.takeTurn(ctx, q) {
			select {
			case <-ctx.Done():
			case <-q.wake:
			}
		}
	}
}

// takeTurn runs one step, which is a preview's only if nothing else is waiting.
func (s *Service) takeTurn(ctx context.Context, q *queue) bool {
	return s.runStep(ctx, q) || s.runStep(ctx, q.previews)
}

// runStep gives the next participant their turn, and reports whether there was one.
func (s *Service) runStep(life context.Context, q *queue) bool {
	s.mu.Lock()
	j := q.next()
	if j == nil {
		s.mu.Unlock()
		return false
	}
	ctx, cancel := context.WithTimeoutCause(life, timeLimit-j.spent, errTooSlow)
	defer cancel()
	j.cancel, j.began, j.status.State = cancel, time.Now(), rendering
	step := j.steps[0]
	s.mu.Unlock()

	due, err := s.queueFor(ctx, j), context.Canceled
	if due == q && s.accountOf(j.user) == j.account && (j.wanted == nil || j.wanted()) {
		err = step.run(ctx)
	}
	took := time.Since(j.began)

	s.mu.Lock()
	defer s.mu.Unlock()
	j.cancel = nil
	q.endTurn(j.user)
	switch {
	case !j.queued(): // It was stopped.
		s.dequeue(j)
	case life.Err() != nil: // A shutdown is not the job's failure.
	case due != q: // Its files have moved to or from the bucket.
		q.remove(j)
		j.queue = due
		due.add(j)
	case err != nil:
		s.fail(j, s.explain(j, err))
	default:
		if q == s.queue {
			q.measure(step.cost, took.Seconds())
		}
		j.steps, j.spent, j.status.Rendered = j.steps[1:], j.spent+took, step.frames
		if len(j.steps) == 0 {
			j.status.State = done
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

// peopleWithRenders returns those who have a saved request, or a render on this gateway.
func (s *Service) peopleWithRenders() (found []people.Person) {
	local := map[cluster.User]bool{}
	s.mu.Lock()
	for key := range s.renders {
		local[key.user] = true
	}
	s.mu.Unlock()
	s.cfg.Tables.People(func(t *people.Table) { found = t.People() })
	s.cfg.Tables.Files(func(t *files.Table) {
		found = slices.DeleteFunc(found, func(p people.Person) bool {
			_, saved := t.Doc(p.Name, requestsPath)
			return !saved && !local[p.Name]
		})
	})
	return found
}
