package failures

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

// explanation describes a failure to a participant.
type explanation struct {
	Reason string `json:"reason"`           // what happened and what to do about it
	Detail string `json:"detail,omitempty"` // the original message, where Reason does not already contain it

	KeyRejected  bool `json:"key_rejected,omitempty"`
	MayBeCharged bool `json:"may_be_charged,omitempty"`
}

// speaker introduces what a GPU-only machine reported. Participants do not know machines by their host names.
const speaker = "The GPU machine"

// explain describes the failure of a job. A possible charge comes first, because a tile shows only a few words.
func explain(f *jobs.Failure, j *jobs.Job, mayBeCharged bool) explanation {
	e := describeCause(f, j)
	if e.MayBeCharged = mayBeCharged; mayBeCharged && !strings.Contains(e.Reason, "may have been charged") {
		e.Reason = "You may have been charged. " + e.Reason
	}
	return e
}

// describeCause keeps the speaker of a GPU machine's own words, and names the node that it blames only if the job has such a node.
func describeCause(f *jobs.Failure, j *jobs.Job) explanation {
	if f == nil && jobview.CancelledByOwner(j) {
		return explanation{Reason: "You cancelled this job."}
	}
	if f == nil && j.State == jobs.Cancelled {
		reason := j.Reason
		if reason.Is(jobs.WhyCancelled) && strings.Contains(reason.Say(), "/") { // an account on a machine or the tailnet, which any of the staff may use
			reason = jobs.Because(jobs.WhyCancelled, "your instructor or an assistant")
		}
		return explanation{Reason: "The job was " + reason.Say() + "."}
	}
	if f == nil {
		return explanation{Reason: "The job failed for an unknown reason. Retry it, or ask your instructor."}
	}
	machine, message := speaker, strings.TrimSpace(f.Message.WithSpeaker(speaker).Say())
	if j.PaidOnly {
		machine, message = "The machine", strings.ReplaceAll(message, "GPU machine", "machine")
	}
	original := f.Message.Unquote()
	fromComfyUI := original == jobs.Said(original.Say())
	if !fromComfyUI && f.Type != "worker_lost" { // the workshop's own messages are written for participants
		return explanation{Reason: message}
	}
	e := explanation{Detail: message}
	switch refusal := paidRefusal(message); {
	case f.Type == "worker_lost":
		e.Reason = machine + " stopped before the job finished. Retry the job. If this happens again, ask your instructor."
	case f.OutOfMemory():
		e.Reason = "The GPU ran out of memory. Use a lower resolution, fewer frames or a smaller model."
	case jobview.SignInRejected(f):
		e.Reason, e.KeyRejected = "Comfy.org didn't accept your API key. Select Retry to enter another.", true
	case j.APINodes && refusal != "":
		e.Reason = refusal
	case slices.Contains(j.Classes, f.NodeType):
		e.Reason = fmt.Sprintf("The %s node reported an error. Check its settings, or ask your instructor.", f.NodeType)
	default:
		e.Reason = "ComfyUI couldn't run this workflow. Check its settings, or ask your instructor."
	}
	return e
}

// Each provider words a refusal differently, and ComfyUI passes its message on.
var contentRefused = regexp.MustCompile(`(?i)blocked the request|prohibited|content.?(policy|filter|review)|moderat|safety|sensitive|risk control|refused to respond|nsfw`)

// paidRefusal explains why a paid service refused a job, or returns "".
func paidRefusal(message string) string {
	switch {
	case strings.Contains(message, "Payment Required"):
		return "Your Comfy.org account has too few credits. Add some at platform.comfy.org, and then retry."
	case strings.Contains(message, "Rate Limit Exceeded"):
		return "Your Comfy.org account is running too many jobs at once. Retry when some have finished."
	case contentRefused.MatchString(message):
		return "The paid service refused this prompt or its images. Edit them before you retry."
	}
	return ""
}
