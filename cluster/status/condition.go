package status

import "github.com/ahelme/comfyume/cluster"

// Condition is the server's decision about a Problem, Finding or Stop: its kind, what the instructor
// reads and which button fixes it. Package condition declares the kinds. An older server sends none.
type Condition struct {
	Code    string  `json:"code,omitempty"` // stable across releases, unlike the text
	Subject Subject `json:"subject,omitzero"`
	Blocks  Blocked `json:"blocks,omitempty"`
	// Summary and Advice are for the instructor. The What and Cure beside them are for an administrator.
	Summary     string `json:"summary,omitempty"`
	Advice      string `json:"advice,omitempty"`
	Button      Button `json:"button,omitzero"`
	Alternative Button `json:"alternative,omitzero"`
	// NextStep marks a normal stage of setting up, which pages don't show as a fault, whatever its level.
	NextStep bool `json:"next_step,omitempty"`
	// Informational marks a state that needs no action, which pages show in grey, whatever its level.
	Informational bool `json:"informational,omitempty"`
}

// Subject is what a condition is about. The zero value is the whole workshop.
type Subject struct {
	Node     string           `json:"node,omitempty"`
	Worker   cluster.WorkerID `json:"worker,omitempty"`
	User     cluster.User     `json:"user,omitempty"`
	Template string           `json:"template,omitempty"`
	Model    string           `json:"model,omitempty"` // FOLDER/FILE
	Name     string           `json:"name,omitempty"`  // of anything else, such as a connection or a node pack
}

// Blocked is what can't happen while a condition lasts.
type Blocked string

// The values of Blocked. It is empty if everything still works.
const (
	BlocksJobs     Blocked = "jobs"      // no waiting job can start
	BlocksSomeJobs Blocked = "some-jobs" // those of one person, template or model
	BlocksGPU      Blocked = "gpu"       // jobs on the subject's machine or GPU
	BlocksRenting  Blocked = "renting"
	BlocksAccess   Blocked = "access" // signing in, or opening pages and files
	BlocksBackups  Blocked = "backups"
)

// Button is a dashboard button that applies to a condition's subject.
type Button struct {
	Action string `json:"action"` // "open" shows Page; ui/assets/js/views/fixes.js has the others
	Label  string `json:"label"`
	Page   string `json:"page,omitempty"`
	Card   string `json:"card,omitempty"` // the heading to scroll to
	Link   string `json:"link,omitempty"` // the outside page that "open-link" opens
	// Operation names what it leads to in the admin API. It is empty if the button only shows something.
	Operation string `json:"operation,omitempty"`
}

// ToDo is the level of an unfinished checklist step that doesn't affect readiness. It only occurs in View.Readiness.
const ToDo Level = "todo"

// ChecklistStep is one step of the setup checklist.
type ChecklistStep struct {
	Key   string `json:"key"`
	Stage string `json:"stage"`
	Done  bool   `json:"done"`
	// Optional marks a step that the checklist is complete without.
	Optional bool `json:"optional,omitempty"`
	// Reason is the worst condition that keeps the step open.
	Reason *Problem `json:"reason,omitempty"`
	// Needs is the key of an open step that must be done first.
	Needs string `json:"needs,omitempty"`
	// Offer names an official image-to-video template, if the course has none.
	Offer string `json:"offer,omitempty"`
	// Notice is worth reading even if the step is done, such as a restriction in a model's licence.
	Notice string `json:"notice,omitempty"`
}
