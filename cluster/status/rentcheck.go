package status

import (
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// The verbs of the rental check. The first two take a type in Name, with Spot; without one, they
// choose the type that a class would get.
const (
	// VerbEstimateCheck rents nothing, and answers with Plan.CheckEstimate.
	VerbEstimateCheck = "rent-check/estimate"
	// VerbStartCheck also takes Render or Rehearse, and the test job's deadline in Until.
	VerbStartCheck = "rent-check/start"
	// VerbCancelCheck cancels the running check. If Name is set, that must be its machine.
	VerbCancelCheck = "rent-check/cancel"
)

// CheckEstimate describes the machine that a rental check would rent, and its cost without volumes.
type CheckEstimate struct {
	Type       string     `json:"type"`
	GPU        string     `json:"gpu"` // such as "1 x H100"
	Spot       bool       `json:"spot"`
	Price      jobs.Price `json:"price"`
	Basic      CheckCost  `json:"basic"`
	WithRender CheckCost  `json:"with_render"`

	WithRehearsal CheckCost `json:"with_rehearsal"`

	Location      string `json:"location,omitempty"`
	WithoutVolume bool   `json:"without_volume,omitempty"` // it has to download the models
}

// CheckCost is the expected time and cost of a check, and those at which it gives up.
type CheckCost struct {
	Minutes      int64 `json:"minutes"`
	Cost         Sums  `json:"cost"`
	LimitMinutes int64 `json:"limit_minutes"`
	LimitCost    Sums  `json:"limit_cost"`
}

// CheckResult is the overall state of a rental check.
type CheckResult string

// The results.
const (
	CheckRunning    CheckResult = "running"
	CheckPassed     CheckResult = "passed"
	CheckIncomplete CheckResult = "incomplete" // nothing failed, but the GPU or the template could not be checked
	CheckFailed     CheckResult = "failed"
	CheckCancelled  CheckResult = "cancelled"
)

// RentCheck is the report of the running or latest rental check.
type RentCheck struct {
	Result   CheckResult `json:"result"`
	Words    string      `json:"words"`
	Machine  string      `json:"machine"`
	Type     string      `json:"type"`
	Began    int64       `json:"began"`
	Deadline int64       `json:"deadline"` // for the test job
	Millis   int64       `json:"millis"`
	Cost     Sums        `json:"cost"` // estimated, without volumes
	Steps    []CheckStep `json:"steps"`
	Template string      `json:"template,omitempty"` // that was rendered
	Log      string      `json:"log,omitempty"`      // the machine's last lines of output, after a failure
}

// CheckStep is a line of the report.
type CheckStep struct {
	Step    operations.RentCheckStep `json:"step"`
	Title   string                   `json:"title"`
	Running bool                     `json:"running"`
	Result  operations.Result        `json:"result"` // "" unless it has ended
	Millis  int64                    `json:"millis"`
	Detail  string                   `json:"detail,omitempty"`
	Warning string                   `json:"warning,omitempty"`
}
