package reports

import (
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// Starts reports whether a worker's ComfyUI is on its way, as far as that is known.
func Starts(w status.Worker) bool {
	return slices.Contains([]string{string(comfyui.Booting), string(comfyui.Importing), string(comfyui.Again), string(gpu.Probing), WorkerSetUp}, w.State)
}

// Doing says of a worker that takes no jobs what it does instead, since when and why.
func Doing(w status.Worker, now time.Time) string {
	text := fmt.Sprintf("GPU %s: %s", w.ID, stateLabel(w.State))
	if span := now.Sub(time.UnixMilli(w.Since)); w.Since > 0 && span >= time.Second {
		text += " for " + roundly(span)
	}
	if w.Detail != "" {
		text += " (" + w.Detail + ")"
	}
	return text
}

// stateLabel returns the display text for a worker state.
func stateLabel(state string) string {
	switch state {
	case WorkerGone:
		return "offline"
	case WorkerSilent:
		return "not responding"
	case string(gpu.Cordoned):
		return "out of service"
	case string(comfyui.Again):
		return "restarting"
	case string(comfyui.Looping):
		return "crashing repeatedly"
	}
	return state
}

// roundly is a span as one says it. It changes seldom: whoever looks on is told of each change.
func roundly(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return "a few seconds"
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Truncate(10*time.Second).Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	}
	return fmt.Sprintf("%d h", int(d.Hours()))
}

// Answers reports whether a worker can take jobs, now or next.
func Answers(w status.Worker) bool {
	switch w.State {
	case WorkerGone, WorkerSilent, WorkerNone, WorkerSetUp:
		return false
	}
	switch comfyui.Phase(w.State) {
	case comfyui.Booting, comfyui.Importing, comfyui.Again, comfyui.Looping, comfyui.Stopping, comfyui.Stopped:
		return false
	}
	return gpu.Phase(w.State).Takes()
}

// AtHand reports whether a worker takes jobs, or will in a moment by itself: a
// ComfyUI that is starting again is no missing GPU.
func AtHand(w status.Worker, now time.Time) bool {
	switch s := w.State; {
	case comfyui.Phase(s) == comfyui.Booting, comfyui.Phase(s) == comfyui.Importing, comfyui.Phase(s) == comfyui.Again, gpu.Phase(s) == gpu.Probing:
		return true
	case gpu.Phase(s) == gpu.Waiting, comfyui.Phase(s) == comfyui.Stopping: // for one that others start; the first step of a restart
		return now.Sub(time.UnixMilli(w.Since)) < time.Minute
	}
	return Answers(w)
}

// States of workers beside the gpu role's own phases and those of a ComfyUI that
// was started here.
const (
	WorkerGone   = "not here"     // only the catalogue knows it
	WorkerSilent = "silent"       // its node has not reported for a while
	WorkerSetUp  = "being set up" // its ComfyUI is not installed yet
	WorkerNone   = "unavailable"  // its node has no GPU, or cannot start ComfyUI
)
