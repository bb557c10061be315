package outcome

import (
	"context"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Pause is a growing pause between tries.
type Pause struct {
	first, next time.Duration
}

// LongestPause is as long as a Pause grows.
const LongestPause = 5 * time.Second

// NewPause is one that begins with first.
func NewPause(first time.Duration) *Pause { return &Pause{first: first, next: first} }

// Reset begins anew: what was waited for is there.
func (p *Pause) Reset() { p.next = p.first }

// Wait pauses; it reports false when ctx ended.
func (p *Pause) Wait(ctx context.Context) bool {
	t := time.NewTimer(p.next)
	defer t.Stop()
	p.next = min(2*p.next, LongestPause)
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// maxDefects is how often a report is repeated that fails for no known reason.
const maxDefects = 10

// Insist repeats a report until it is taken or refused, or ctx ends, with
// pauses between. That the
// lease is gone is ErrLost.
func Insist(ctx context.Context, pause *Pause, report func(context.Context) error) error {
	for n := 1; ; n++ {
		err := report(ctx)
		switch code := cluster.CodeOf(err); {
		case err == nil:
			return nil
		case code == cluster.Stale, code == cluster.NotFound:
			return fmt.Errorf("%w: %w", ErrLost, err)
		case code == cluster.NoLeader, code == cluster.Unavailable, code == cluster.NoSpace:
		case code == cluster.Internal && n < maxDefects:
		default:
			return err
		}
		if !pause.Wait(ctx) {
			return context.Cause(ctx)
		}
	}
}
