package reports

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Problems with a GPU machine's shared volume and system memory.
const (
	WrongStalledVolume wrongKind = "stalled-volume"
	WrongOutOfRAM      wrongKind = "out-of-ram"
)

// resourceProblem words these kinds, and returns false for any other.
func (w Wrong) resourceProblem() (status.Problem, bool) {
	switch w.Kind {
	case WrongStalledVolume:
		what := "the shared volume is not responding, so this machine is not accepting new jobs: " + w.Text
		return status.Problem{Level: status.Fail, Since: w.Since, What: what, Cure: cure.StalledVolume.Say()}, true
	case WrongOutOfRAM:
		what := fmt.Sprintf("ComfyUI on GPU %s ran out of system memory and was restarted (%s in 10 minutes)", w.Worker, english.Plural(w.Times, "time", ""))
		return status.Problem{Level: status.Warn, What: what, Cure: cure.MoreRAM.Say()}, true
	}
	return status.Problem{}, false
}
