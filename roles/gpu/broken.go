package gpu

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
	"github.com/ahelme/comfyume/roles/gpu/wire"
)

// NeedsRestart is why a worker takes no jobs when its ComfyUI is broken and the agent cannot restart it.
const NeedsRestart = "ComfyUI needs a restart"

const failingHealthChecks = "its health checks are failing"

// Limits on health checks during a job. Each failed one adds a traceback to ComfyUI's log.
const (
	checkHealthAfter = 5 * time.Second  // of silence
	brokenAfter      = 30 * time.Second // of silence, with failed checks
	brokenAtFailures = 3                // in a row
	maxFailedChecks  = 9                // during one job
)

// markBroken keeps all further jobs from this run of ComfyUI. It restarts ComfyUI if it can, and
// otherwise takes the GPU out of service until someone else has.
func (w *Worker) markBroken(why string) {
	defer w.recheck()
	if w.cfg.Process == nil {
		w.Cordon(NeedsRestart, fmt.Sprintf("Restart ComfyUI on its machine: %s. The GPU will then return to service automatically.", why))
	} else if !w.replaced() && !w.connection().Doomed.Load() {
		w.log.Warn("restarting a broken ComfyUI process", "why", why)
		w.endProcess("restarting ComfyUI: " + why)
	}
}

// requeueBystander returns a job that a broken ComfyUI never started to the queue, without a strike.
func requeueBystander() error {
	return &outcome.GivenUp{Reason: jobs.Because(jobs.WhyNeededRestart)}
}

// failsHealthCheck reports whether ComfyUI answers with an internal error, as it does once its CUDA
// context is lost. A ComfyUI that is too busy to answer has not failed.
func (w *Worker) failsHealthCheck(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err := w.client.SystemStats(ctx)
	status, ok := errors.AsType[*client.StatusError](err)
	return ok && status.Status == http.StatusInternalServerError
}

// checkBeforeSending keeps a job from a ComfyUI that broke after the previous job had reported its end.
func (a *attempt) checkBeforeSending(ctx context.Context) error {
	if a.w.CordonedBy(NeedsRestart) != "" {
		return requeueBystander()
	}
	pause := a.w.backoff()
	for failures := 1; a.w.failsHealthCheck(ctx); failures++ {
		if failures == brokenAtFailures {
			a.w.markBroken(failingHealthChecks)
			return requeueBystander()
		}
		pause.Wait(ctx)
	}
	return nil
}

// checkDeviceError ends the attempt if ComfyUI has reported a GPU error. It does not wait for
// ComfyUI's clean-up, in which the thread that runs jobs often dies.
func (a *attempt) checkDeviceError() error {
	text := a.DeviceError()
	if text == "" {
		return nil
	}
	a.reportDynamicVRAMError()
	a.w.markBroken("a job ended with a GPU error") // The error itself may quote the job's inputs.
	return a.blame(cluster.Plain(text, 100))
}

func (a *attempt) reportDynamicVRAMError() {
	if text := a.DynamicVRAMError(); text != "" && a.w.cfg.DynamicVRAMFailed != nil {
		a.w.cfg.DynamicVRAMFailed(cluster.Plain(text, 100))
	}
}

// blame ends the attempt of a job under which ComfyUI broke. The job gets one more, because the GPU
// or an earlier job may have been the cause. On an attached ComfyUI, that would take a second GPU
// out of service, so there it is only retried if someone else's prompt ran just before it.
func (a *attempt) blame(detail string) error {
	switch {
	case a.stopping():
		return outcome.ErrStopped
	case a.Row.Strikes == 0 && (a.w.cfg.Process != nil || a.waitedInComfyUI):
		return &outcome.GivenUp{Strike: true, Reason: jobs.Because(jobs.WhyGPUError, jobs.Said(detail))}
	}
	failure := jobs.Failure{Type: "gpu_error", NodeID: a.at, NodeType: a.Class, Message: jobs.Because(jobs.WhyGPUFailed, jobs.Said(detail))}
	var e events.ExecutionErrorData
	if m, ok := a.Told[events.TypeExecutionError]; ok && m.Decode(&e) == nil {
		failure.NodeID, failure.NodeType = e.NodeID, e.NodeType
	}
	return &outcome.Refusal{Failure: failure}
}

// symptoms records the signs of a faulty ComfyUI that were seen while checking on a silent job.
type symptoms struct {
	failedInARow, failedChecks int
	idleSince                  time.Time // from when the prompt has waited with nothing running; else zero
}

// examine adds ComfyUI's condition to a sighting. It runs on the look's goroutine.
func (a *attempt) examine(ctx context.Context, s *sighting, checkHealth bool) {
	if s.err != nil {
		return
	}
	if s.where == wire.Waits {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if q, err := a.w.client.Queue(ctx); err == nil {
			s.idle, s.behindAnother = len(q.Running) == 0, len(q.Running) > 0 && !q.IsRunning(a.ID)
		}
	}
	if s.checked = checkHealth; checkHealth {
		s.unhealthy = a.w.failsHealthCheck(ctx)
	}
}

func (v *vigil) healthCheckDue() bool {
	return time.Since(v.spoke) >= checkHealthAfter && v.failedInARow < brokenAtFailures && v.failedChecks < maxFailedChecks
}

// checkSymptoms ends the attempt of a silent job that ComfyUI will never finish.
func (v *vigil) checkSymptoms(s sighting) error {
	if s.unhealthy {
		v.failedInARow++
		v.failedChecks++
	} else if s.checked {
		v.failedInARow = 0
	}
	if !s.idle {
		v.idleSince = time.Time{}
	} else if v.idleSince.IsZero() {
		v.idleSince = time.Now()
	}
	v.waitedInComfyUI = v.waitedInComfyUI || s.behindAnother

	silent, cfg, why := time.Since(v.spoke), v.w.cfg, ""
	switch {
	case v.grace != nil || s.where == wire.Past:
		return nil
	case v.failedInARow >= brokenAtFailures && silent >= brokenAfter && (s.idle || cfg.Working == nil || !cfg.Working()):
		why = failingHealthChecks
	case s.idle && time.Since(v.idleSince) >= cfg.Patience.Start:
		why = "it has stopped running the prompts in its queue"
	case s.where == wire.Waits && silent > cfg.Patience.longestSilence():
		return outcome.GiveUp(v.Begun, jobs.WhyNoProgress, silent.Round(time.Second), cfg.ID)
	default:
		return nil
	}
	v.w.markBroken(why)
	if !v.Begun {
		return requeueBystander()
	}
	return v.blame("ComfyUI stopped working")
}
