package wire

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// Limits on the frames of one job's animated previews. Charging at least minFrameBytes for each
// also limits them to 32 a second, in bursts of 48, which the links to gateways can queue.
const (
	animationBytesPerSecond = 1 << 20
	animationBurst          = 1500 * time.Millisecond
	minFrameBytes           = 32 << 10
	maxQueuedFrames         = 256
	maxAnimationFrameBytes  = 1 << 20
)

// animationQueue holds the frames of an animated preview, in order, until the bandwidth limit
// lets them through.
type animationQueue struct {
	frames    []queuedFrame
	busyUntil time.Time // when the frames sent so far would have finished at the limit
}

type queuedFrame struct {
	position string
	event    jobs.Event
}

// add queues a frame, in place of a queued one for the same position.
func (q *animationQueue) add(position string, e jobs.Event) {
	if len(e.Binary) > maxAnimationFrameBytes {
		return
	}
	if i := slices.IndexFunc(q.frames, func(f queuedFrame) bool { return f.position == position }); i >= 0 {
		q.frames[i].event = e
		return
	}
	if len(q.frames) == maxQueuedFrames {
		q.frames = slices.Delete(q.frames, 0, 1)
	}
	q.frames = append(q.frames, queuedFrame{position, e})
}

// delay returns how long the first frame has to wait, and whether there is one.
func (q *animationQueue) delay() (time.Duration, bool) {
	if len(q.frames) == 0 {
		return 0, false
	}
	return max(0, time.Until(q.busyUntil)) + q.frames[0].cost() - animationBurst, true
}

// sendDue sends the frames that are within the limit now.
func (q *animationQueue) sendDue(send func(jobs.Event)) {
	for {
		if delay, ok := q.delay(); !ok || delay > 0 {
			return
		}
		frame := q.frames[0]
		q.frames = slices.Delete(q.frames, 0, 1)
		if now := time.Now(); q.busyUntil.Before(now) {
			q.busyUntil = now
		}
		q.busyUntil = q.busyUntil.Add(frame.cost())
		send(frame.event)
	}
}

func (f queuedFrame) cost() time.Duration {
	return time.Duration(max(len(f.event.Binary), minFrameBytes)) * time.Second / animationBytesPerSecond
}
