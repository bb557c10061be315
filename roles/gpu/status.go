package gpu

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/survey"
)

// Phase is what a worker is doing.
type Phase string

// The phases.
const (
	Waiting  Phase = "waiting for ComfyUI"
	Probing  Phase = "probing"
	Idle     Phase = "idle"
	Staging  Phase = "staging"
	Running  Phase = "running"
	Storing  Phase = "storing"
	Cordoned Phase = "takes no jobs" // Problem says why
)

// Phases lists them.
func Phases() []Phase { return []Phase{Waiting, Probing, Idle, Staging, Running, Storing, Cordoned} }

// Takes reports whether a worker in this phase gets jobs, now or next.
func (p Phase) Takes() bool { return p != Waiting && p != Probing && p != Cordoned }

// Status is a worker at a moment, for pages.
type Status struct {
	Phase     Phase     `json:"phase"`
	Since     time.Time `json:"since"` // of the phase
	Problem   string    `json:"problem,omitempty"`
	Version   string    `json:"comfyui_version"`
	Frontend  string    `json:"frontend_version"` // that this ComfyUI is made for
	Device    string    `json:"device"`
	VRAMTotal int64     `json:"vram_total"` // bytes
	VRAMFree  int64     `json:"vram_free"`  // bytes, when last asked
	Job       *jobs.ID  `json:"job,omitempty"`
	NodeID    string    `json:"node_id,omitempty"` // of the graph, that runs now
	Value     float64   `json:"value"`             // of that node's progress
	Max       float64   `json:"max"`
	Connected bool      `json:"connected"` // the socket is open

	// Progress covers the whole of Job. Its stage is empty until the job starts.
	Progress jobs.Progress `json:"progress,omitzero"`
}

// Status says what the worker is doing. It never blocks.
func (w *Worker) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.status
	if a := w.longestWaiting(); a != nil && (s.Phase != Running || a == w.shown) {
		s.Phase, s.Since, s.Job, s.Problem = Storing, a.spaceWait.Since, &a.Row.ID, "A finished result is waiting for disk space."
		s.Progress = jobs.Progress{Percent: jobs.MaxRunningPercent, Stage: jobs.Stage{Activity: jobs.ActivityAwaitingSpace}}
	}
	if s.Job != nil {
		id := *s.Job
		s.Job = &id
	}
	return s
}

// note changes the status; entering another phase notes the time.
func (w *Worker) note(change func(*Status)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.status.Phase
	change(&w.status)
	if w.status.Phase != before {
		w.status.Since = time.Now()
	}
}

// trouble shows on pages what went wrong, until ComfyUI is ready again.
func (w *Worker) trouble(err error) {
	w.note(func(s *Status) { s.Problem = survey.Sentence(w.client.URL(), err) })
}

// Standing is what a page must hear that comes in the middle of what the worker
// does, in this order. It may be called at any time.
func (w *Worker) Standing() (out []jobs.Event) {
	w.mu.Lock()
	all := slices.Clone(w.attempts)
	w.mu.Unlock()
	for _, a := range all {
		out = append(out, a.tell.Standing()...)
	}
	return out
}
