package outcome

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// ErrLost says that the job is another's now, or nobody's.
var ErrLost = errors.New("the job is no longer assigned to this GPU")

// ErrStopped says that the user has cancelled the job.
var ErrStopped = errors.New("the job was cancelled")

// GivenUp is an attempt that came to nothing; the job can be tried again.
type GivenUp struct {
	Strike bool // the job may be the cause
	Reason jobs.Reason
}

func (g *GivenUp) Error() string { return g.Reason.Say() }

// GiveUp is an attempt that came to nothing for one of our reasons.
func GiveUp(strike bool, c jobs.Code, named ...any) *GivenUp {
	return &GivenUp{strike, jobs.Because(c, named...)}
}

// Refusal is a job that will fail wherever it is tried.
type Refusal struct {
	Failure jobs.Failure
}

func (r *Refusal) Error() string { return r.Failure.Message.Say() }

// Refuse is such a job for one of our reasons.
func Refuse(typ string, c jobs.Code, named ...any) *Refusal {
	return &Refusal{jobs.Failure{Type: typ, Message: jobs.Because(c, named...)}}
}

// Linger gives what is nearly done some time after ctx has ended, unless the job
// was lost.
func Linger(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	var timer *time.Timer
	var mu sync.Mutex
	stop := context.AfterFunc(ctx, func() {
		cause := context.Cause(ctx)
		if errors.Is(cause, ErrLost) {
			cancel(cause)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		timer = time.AfterFunc(d, func() { cancel(cause) })
	})
	return longer, func() {
		stop()
		mu.Lock()
		defer mu.Unlock()
		if timer != nil {
			timer.Stop()
		}
		cancel(nil)
	}
}

// Unusable is a job that no worker can run.
func Unusable(err error) error {
	return Refuse("invalid_prompt", jobs.WhyUnusable, err)
}
