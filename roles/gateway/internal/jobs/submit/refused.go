package submit

import (
	"errors"
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
)

// The types of what bounds one person. The limit of the whole queue is queue_full.
const (
	TypeTooManyQueued = "too_many_queued"
	TypeTooMuchGPU    = "too_much_gpu_time"
)

// TooManyQueued refuses who has as many jobs in the queue as they may.
func TooManyQueued(n int64) error {
	return comfy.NewPromptError(TypeTooManyQueued, "You have reached your limit of queued jobs",
		fmt.Sprintf("You can have up to %d in the queue at a time. Try again when one of your jobs finishes.", n)).WithStatus(fasthttp.StatusTooManyRequests)
}

// TooMuchGPU refuses who has had their GPU time of a day.
func TooMuchGPU(minutes int64) error {
	return comfy.NewPromptError(TypeTooMuchGPU, "You have reached your GPU time limit",
		fmt.Sprintf("Your limit is %d min per 24 hours. Ask your instructor if you need more.", minutes)).WithStatus(fasthttp.StatusTooManyRequests)
}

// CommitError turns a refused commit into what the page shows.
func CommitError(err error) error {
	var known *cluster.Error
	if !errors.As(err, &known) {
		return err
	}
	switch known.Code {
	case cluster.Quota:
		return comfy.NewPromptError("queue_full", "The queue is full", known.Message).WithStatus(fasthttp.StatusTooManyRequests)
	case cluster.NoLeader:
		return comfy.NewPromptError("unavailable", "The queue can't accept jobs right now",
			"Nothing was changed, and your workflow is safe. Try again in a moment.").WithStatus(fasthttp.StatusServiceUnavailable)
	case cluster.Unavailable: // the outcome is unknown
		return comfy.NewPromptError("unavailable", "The queue didn't confirm your request",
			"Your workflow is safe. The request may still take effect, so check the queue before you try again.").WithStatus(fasthttp.StatusServiceUnavailable)
	case cluster.Conflict:
		return comfy.NewPromptError("prompt_id_used", "This prompt_id is already in use", known.Message).WithStatus(fasthttp.StatusConflict)
	}
	return err
}

// roomError likewise, of a job whose results would have no room.
func roomError(err error) error {
	kind := ""
	switch cluster.CodeOf(err) {
	case cluster.NoSpace:
		kind = "no_space"
	case cluster.Quota:
		kind = "disk_quota"
	default:
		return err
	}
	return comfy.NewPromptError(kind, "The job was not queued", cluster.MessageOf(err)).WithStatus(cluster.CodeOf(err).Status())
}
