package gpu

import (
	"context"
	"errors"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// claimCounter is a queue that assigns a job to every claim at once.
type claimCounter struct {
	Queue
	claims int
}

func (q *claimCounter) Claim(context.Context, jobs.Claim) (jobs.Assignment, error) {
	q.claims++
	return jobs.Assignment{}, nil
}

// A job can fail after the worker has checked ComfyUI and before it claims the next one.
func TestRecheckBeforeAClaimIsNotLost(t *testing.T) {
	queue := &claimCounter{}
	w := &Worker{cfg: Config{Queue: queue}}
	w.reader.last.Store(&ability{})
	w.recheck()
	if _, err := w.claim(t.Context()); !errors.Is(err, errAgain) || queue.claims != 0 {
		t.Fatalf("got %v and %d claims, want ComfyUI to be checked first", err, queue.claims)
	}
	if _, err := w.claim(t.Context()); err != nil || queue.claims != 1 {
		t.Errorf("the next try got %v and %d claims, want one claim", err, queue.claims)
	}
}
