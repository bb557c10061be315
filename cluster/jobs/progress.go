package jobs

import "fmt"

// Activity is the kind of work that a running job is doing.
type Activity string

// The activities. The zero value means that none is known.
const (
	ActivityPreparing  Activity = "preparing"
	ActivityLoading    Activity = "loading"
	ActivityEncoding   Activity = "encoding"
	ActivitySampling   Activity = "sampling"
	ActivityUpscaling  Activity = "upscaling"
	ActivityDecoding   Activity = "decoding"
	ActivityProcessing Activity = "processing"
	ActivitySaving     Activity = "saving"
	// ActivityAwaitingSpace means that a result is rendered, and a disk is too full to store it.
	ActivityAwaitingSpace Activity = "awaiting-space"
)

// label returns the text that people read, or "" for an unknown activity.
func (a Activity) label() string {
	switch a {
	case ActivityPreparing:
		return "Preparing"
	case ActivityLoading:
		return "Loading models"
	case ActivityEncoding:
		return "Encoding inputs"
	case ActivitySampling:
		return "Sampling"
	case ActivityUpscaling:
		return "Upscaling"
	case ActivityDecoding:
		return "Decoding"
	case ActivityProcessing:
		return "Processing"
	case ActivitySaving:
		return "Saving"
	case ActivityAwaitingSpace:
		return "Waiting for disk space"
	}
	return ""
}

// Limits of what a worker may report.
const (
	MaxRunningPercent = 99 // only the job table can say that a job is done
	MaxPasses         = 999
	MaxSteps          = 1_000_000
)

// Stage is the part of its workflow that a running job has reached.
type Stage struct {
	Activity Activity `json:"activity"`
	Pass     int      `json:"pass,omitempty"` // while sampling: which of the job's samplers, from 1
	Passes   int      `json:"passes,omitempty"`
}

// Sanitized returns the stage without the values that no honest worker reports.
func (s Stage) Sanitized() Stage {
	if s.Activity.label() == "" {
		return Stage{}
	}
	if s.Activity != ActivitySampling || s.Pass < 1 || s.Pass > s.Passes || s.Passes > MaxPasses {
		return Stage{Activity: s.Activity}
	}
	return s
}

// Label returns text such as "Sampling, pass 1 of 2", or "" if the stage is unknown. It never
// contains text that the worker chose.
func (s Stage) Label() string {
	s = s.Sanitized()
	if s.Passes > 1 {
		return fmt.Sprintf("%s, pass %d of %d", s.Activity.label(), s.Pass, s.Passes)
	}
	return s.Activity.label()
}

// Progress is a worker's estimate of how far a whole job has come. It never enters the job table.
// GPU machines are untrusted, so receivers call Sanitized first.
type Progress struct {
	Percent int   `json:"percent"` // never decreases within an attempt
	Stage   Stage `json:"stage"`
	Step    int   `json:"step,omitempty"` // of the running node, if it counts steps
	Steps   int   `json:"steps,omitempty"`
}

// Sanitized returns the progress with every value within its limits.
func (p Progress) Sanitized() Progress {
	p.Percent = max(0, min(p.Percent, MaxRunningPercent))
	p.Stage = p.Stage.Sanitized()
	if p.Step < 0 || p.Step > p.Steps || p.Steps > MaxSteps {
		p.Step, p.Steps = 0, 0
	}
	return p
}

// StoringProgress is the progress of a job that ComfyUI has finished and whose outputs are being stored.
func StoringProgress() Progress {
	return Progress{Percent: MaxRunningPercent, Stage: Stage{Activity: ActivitySaving}}
}
