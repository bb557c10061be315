package comfyui

import (
	"slices"
	"sync"
	"time"
)

// maxPublicLines bounds PublicOutput.
const maxPublicLines = 300

// publicOutput keeps what ComfyUI prints between a start and the first participant's job after it.
// The rest of that run stays private even when no job is running, because a node can print later
// from a thread, a finaliser or a buffer.
type publicOutput struct {
	mu      sync.Mutex
	lines   []Line
	private bool // this run has had a participant's job
	served  bool // any run has
}

// beginRun must be called after the last line of the previous run.
func (o *publicOutput) beginRun() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.private = false
}

// add keeps a line unless it is private. busy reports whether the worker holds a job, which it may
// have claimed before this run began.
func (o *publicOutput) add(text string, busy func() bool) {
	o.mu.Lock()
	undecided := o.served && !o.private
	o.mu.Unlock()
	holdsJob := undecided && busy() // it takes the worker's locks

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.private = o.private || holdsJob; !o.private {
		o.lines = append(o.lines[max(0, len(o.lines)-maxPublicLines+1):], Line{At: time.Now(), Text: text})
	}
}

// MarkOutputPrivate must be called before a participant's job is sent to ComfyUI.
func (p *Process) MarkOutputPrivate() {
	p.public.mu.Lock()
	defer p.public.mu.Unlock()
	p.public.private, p.public.served = true, true
}

// PublicOutput returns the latest lines that cannot contain anything from a participant's job.
func (p *Process) PublicOutput() []Line {
	p.public.mu.Lock()
	defer p.public.mu.Unlock()
	return slices.Clone(p.public.lines)
}
