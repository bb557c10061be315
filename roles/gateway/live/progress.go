package live

import (
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/fasthttp/websocket"
)

// jobProgress is the latest whole-job progress of one attempt.
type jobProgress struct {
	jobs.Progress
	epoch uint64
}

// updateProgress sends the whole-job progress that came with an event to the user's pages, if it
// has changed. Within an attempt the percentage never decreases, whatever the worker claims.
func (a *audience) updateProgress(l *live, ev jobs.Event) {
	if ev.Progress == nil {
		return
	}
	next := jobProgress{ev.Progress.Sanitized(), ev.Epoch}
	if last := l.progress; last != nil && last.epoch == next.epoch {
		next.Percent = max(next.Percent, last.Percent)
		if next == *last {
			return
		}
	}
	l.progress = &next
	for s := range a.socks {
		s.sendProgress(l)
	}
}

// sendProgress sends a job's progress to a page that follows all of the user's jobs, such as the
// desk. ComfyUI's frontend and API clients get only ComfyUI's own messages.
func (s *sock) sendProgress(l *live) {
	if !s.all || l.progress == nil {
		return
	}
	p, prompt := l.progress, l.job.ID.Prompt
	m := events.JobProgress(events.JobProgressData{PromptID: prompt, Percent: p.Percent, Stage: p.Stage.Label(), Step: p.Step, Steps: p.Steps})
	s.enqueue(frame{kind: websocket.TextMessage, lane: jobProgressLane, prompt: prompt, data: m.Encode()})
}
