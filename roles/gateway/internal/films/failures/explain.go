package failures

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

// explanation describes a failure to a participant.
type explanation struct {
	Reason string `json:"reason"`           // what happened and what to do about it
	Detail string `json:"detail,omitempty"` // the original message, where Reason does not already contain it
}

// speaker introduces what a GPU-only machine reported. Participants do not know machines by their host names.
const speaker = "The GPU machine"

// explain describes the failure of a job that has these node classes. A GPU machine's own words always keep
// their speaker, and the node that it blames is named only if the job has such a node.
func explain(f *jobs.Failure, classes []string) explanation {
	if f == nil {
		return explanation{Reason: "The job failed for an unknown reason. Retry it, or ask your instructor."}
	}
	message := strings.TrimSpace(f.Message.WithSpeaker(speaker).Say())
	original := f.Message.Unquote()
	fromComfyUI := original == jobs.Said(original.Say())
	switch {
	case fromComfyUI && strings.Contains(f.Type, "OutOfMemory"):
		return explanation{"The GPU ran out of memory. Use a lower resolution, fewer frames or a smaller model.", message}
	case fromComfyUI && jobview.SignInRejected(f):
		return explanation{"A paid node needs a valid Comfy.org sign-in or API key. Open the workflow in ComfyUI, sign in to Comfy.org and run it there.", message}
	case f.Type == "worker_lost":
		return explanation{"The GPU machine stopped before the job finished. Retry the job. If this happens again, ask your instructor.", message}
	case !fromComfyUI: // the workshop's own messages are written for participants
		return explanation{Reason: message}
	case slices.Contains(classes, f.NodeType):
		return explanation{fmt.Sprintf("The %s node reported an error. Check its settings, or ask your instructor.", f.NodeType), message}
	}
	return explanation{"ComfyUI couldn't run this workflow. Check its settings, or ask your instructor.", message}
}
