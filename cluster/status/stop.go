package status

// Stop says why no job can start until someone acts.
type Stop struct {
	Cause StopCause `json:"cause"`
	Short string    `json:"short"` // follows "Stopped: "
	What  string    `json:"what"`
	Cure  string    `json:"cure"`
	// Node and Worker name the machine and the GPU that the fix applies to, if any.
	Node   string `json:"node,omitempty"`
	Worker string `json:"worker,omitempty"`

	Condition
}

// StopCause selects the fix for a Stop.
type StopCause string

// The causes of a Stop.
const (
	StopDiskFull     StopCause = "disk-full"
	StopNoLeader     StopCause = "no-leader"
	StopNoGateway    StopCause = "no-gateway"
	StopNoStorage    StopCause = "no-storage"
	StopCourseEnded  StopCause = "course-ended"
	StopQueuePaused  StopCause = "queue-paused"
	StopBudgetSpent  StopCause = "budget-spent"
	StopClassEnded   StopCause = "class-ended"
	StopCannotRent   StopCause = "cannot-rent"
	StopGPUsPaused   StopCause = "gpus-paused"
	StopGPUFailed    StopCause = "gpu-failed"
	StopOutOfService StopCause = "out-of-service"
	StopGPUsOffline  StopCause = "gpus-offline"
	StopNoGPU        StopCause = "no-gpu"

	// With these, no waiting job can start, but a different one could.
	StopJobsBlocked StopCause = "jobs-blocked"
	StopPeopleHeld  StopCause = "people-held" // by a pause or a limit
)

// Standby says why jobs will start without help although no GPU accepts them now.
type Standby string

// The kinds of Standby.
const (
	StandbyStarting Standby = "starting"  // a GPU is starting or being set up
	StandbyOnDemand Standby = "on-demand" // a queued job will rent or wake one
)

// The values of Node.Drained for drains that no person made.
const (
	DrainedByBudget    = "the budget"
	DrainedByTimetable = "the timetable"
	DrainedByRenting   = "automatic renting"
)
