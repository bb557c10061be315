package gpu

import (
	"context"
	"sync"

	"github.com/ahelme/comfyume/cluster/files"
)

// proxyTask makes a job's posters and proxies. The job normally ends after it, so that pages find
// them at once. When another job is waiting for that end, the task continues in the background.
type proxyTask struct {
	ctx     context.Context // outlives the job's own context
	cancel  context.CancelFunc
	running sync.WaitGroup
	awaited chan struct{} // closed when another job waits for this one's end
	hurry   func()        // closes awaited; any goroutine may call it, more than once
}

func (p *proxyTask) init() {
	p.awaited = make(chan struct{})
	p.hurry = sync.OnceFunc(func() { close(p.awaited) })
}

// makeProxies returns when the job's posters and proxies are attached, or another job needs this one to end.
func (a *attempt) makeProxies() {
	done := make(chan struct{})
	a.w.converting.Add(1)
	a.proxies.running.Go(func() {
		defer close(done)
		defer a.w.converting.Add(-1)
		a.AddProxies(a.proxies.ctx, a.w.cfg.Proxies)
	})
	var awaited <-chan struct{}
	if late := a.w.cfg.LateProxies; late != nil && late() {
		awaited = a.proxies.awaited
		if a.holds.Load() { // A job that failed keeps the turn and its GPU memory until it ends.
			a.proxies.hurry()
		}
	}
	select {
	case <-done:
	case <-awaited:
	case <-a.ctx.Done():
	}
}

// attachProxies records posters and proxies. Unlike enter, it may run beside the job's own goroutine.
func (a *attempt) attachProxies(ctx context.Context, results []files.NewOutput) (places []files.Place, err error) {
	err = a.w.insist(ctx, func(ctx context.Context) (err error) {
		places, _, err = a.w.cfg.Queue.Outputs(ctx, a.Lease, results)
		return err
	})
	return places, err
}
