package gpu

import "github.com/ahelme/comfyume/cluster/jobs"

// Render is the job that has a worker's ComfyUI.
type Render struct {
	Lease  jobs.Lease
	Models []string
	// Loading says that the job may be reading its models.
	Loading bool
}

// Render returns that job, if there is one. It never blocks.
func (w *Worker) Render() (Render, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	a := w.shown
	if a == nil || a.done.Load() || a.abandoned.Load() {
		return Render{}, false
	}
	return Render{Lease: a.Lease, Models: a.Row.Models, Loading: len(a.Row.Models) > 0 && mayLoad(w.status.Progress)}, true
}

// mayLoad reports whether the running node may be reading weights. ComfyUI maps model files and reads
// them when they are first used, so that includes a sampler until it has finished a step.
func mayLoad(p jobs.Progress) bool {
	switch p.Stage.Activity {
	case jobs.ActivityLoading:
		return true
	case jobs.ActivityDecoding, jobs.ActivitySaving:
		return false
	default:
		return p.Step == 0
	}
}
