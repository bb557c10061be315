package wire

import (
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// Lane is a kind of event of which only the newest counts.
type Lane int

// The lanes.
const (
	ProgressLane Lane = iota
	StateLane
	PreviewLane
	lanes
)

// every is the time between two events of one lane, on average: a little under a
// tenth of a second, so that a source of ten a second which was held up once
// catches up. slack is how much too early one may be: an uneven source is not
// held back.
const (
	every = 95 * time.Millisecond
	slack = 50 * time.Millisecond
)

// Pacer thins droppable events: the newest of each lane goes out, about ten
// times a second. It is used by one goroutine.
type Pacer struct {
	send func(jobs.Event)
	next [lanes]time.Time // when one more of the lane is in time
	held [lanes]*jobs.Event
	Due  *time.Timer // runs while something is held

	animation animationQueue
}

// NewPacer sends what is in time.
func NewPacer(send func(jobs.Event)) *Pacer {
	p := &Pacer{send: send, Due: time.NewTimer(time.Hour)}
	p.Due.Stop()
	return p
}

// Offer sends e now, or later if nothing newer comes.
func (p *Pacer) Offer(l Lane, e jobs.Event) {
	if rest := p.rest(l); rest > 0 {
		p.held[l] = &e
		p.schedule()
		return
	}
	p.out(l, e)
}

// offerAnimationFrame sends one frame of an animated preview as soon as the bandwidth limit
// allows. Only a newer frame for the same position replaces it.
func (p *Pacer) offerAnimationFrame(position string, e jobs.Event) {
	p.animation.add(position, e)
	p.animation.sendDue(p.send)
	p.schedule()
}

// schedule sets Due for the held event that may be sent first.
func (p *Pacer) schedule() {
	next, holding := p.animation.delay()
	for l, e := range p.held {
		if rest := p.rest(Lane(l)); e != nil && (!holding || rest < next) {
			next, holding = rest, true
		}
	}
	if holding {
		p.Due.Reset(next)
	}
}

// rest is how long the next event of a lane has to wait.
func (p *Pacer) rest(l Lane) time.Duration { return time.Until(p.next[l].Add(-slack)) }

func (p *Pacer) out(l Lane, e jobs.Event) {
	now := time.Now()
	if p.next[l].Before(now) {
		p.next[l] = now
	}
	p.held[l], p.next[l] = nil, p.next[l].Add(every)
	p.send(e)
}

// Release sends all that is held, except the frames of an animation that exceed its bandwidth
// limit. Those are dropped, because a page could no longer place them once the next node runs.
func (p *Pacer) Release() {
	p.animation.sendDue(p.send)
	p.animation.frames = nil
	for _, l := range []Lane{StateLane, ProgressLane, PreviewLane} {
		if e := p.held[l]; e != nil {
			p.out(l, *e)
		}
	}
}

// Fire sends what has waited long enough.
func (p *Pacer) Fire() {
	for l, e := range p.held {
		if e != nil && p.rest(Lane(l)) <= 0 {
			p.out(Lane(l), *e)
		}
	}
	p.animation.sendDue(p.send)
	p.schedule()
}
