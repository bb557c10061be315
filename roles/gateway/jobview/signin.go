package jobview

import (
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// SignInRejected reports whether a job failed because Comfy.org did not accept its credentials. f may be nil.
func SignInRejected(f *jobs.Failure) bool {
	return f != nil && strings.Contains(f.Message.Say(), "Unauthorized: Please login first")
}
