package reports

import (
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// Report is what a node says of itself to the core nodes once a second: what
// only it can know, and what no table holds.
type Report struct {
	Member    cluster.Member                  `json:"member"`
	Workers   []status.Worker                 `json:"workers,omitempty"`
	Sockets   map[cluster.User]int            `json:"sockets,omitempty"` // open pages of each user
	Troubles  map[cluster.User]status.Request `json:"refused,omitempty"` // the last of each that was not answered as hoped
	Lacks     []Lack                          `json:"lacks,omitempty"`
	Templates []status.Template               `json:"templates,omitempty"`  // of gateways
	Described *Described                      `json:"described,omitempty"`  // of gateways
	Frontend  string                          `json:"frontend,omitempty"`   // version that its door serves
	Door      string                          `json:"door,omitempty"`       // how its door is reached, "" = it has none
	DoorUntil int64                           `json:"door_until,omitempty"` // when the door's certificate ends, 0 = there is none
	Health    life.Report                     `json:"health"`
	Problems  []status.Problem                `json:"problems,omitempty"`
	Concerns  []status.Problem                `json:"concerns,omitempty"` // of the workshop, from the node that leads
	Wrong     []Wrong                         `json:"wrong,omitempty"`    // with its GPUs
	Hears     []cluster.NodeID                `json:"hears,omitempty"`    // machines that only run jobs, which reported to it a moment ago
	Log       *consensus.Status               `json:"log,omitempty"`      // of core nodes
	Disk      int                             `json:"disk"`               // per cent used, -1 = unknown
	Space     *status.Space                   `json:"space,omitempty"`
	Lost      []string                        `json:"lost,omitempty"`     // some of Missing, by the beginning of their names
	Missing   int                             `json:"missing"`            // blobs that it should hold and does not
	Backups   []status.Backup                 `json:"backups,omitempty"`  // of the places that this node keeps
	BlobAck   int                             `json:"blob_ack,omitempty"` // how many servers must store its results
	Waits     string                          `json:"waits,omitempty"`
	Bill      *Bill                           `json:"bill,omitempty"`     // what the machine costs, if that was said
	Forecast  *policy.Forecast                `json:"forecast,omitempty"` // of the node that leads

	// Loaded lists the worker descriptions in a gateway's /object_info. It is nil for other nodes
	// and for gateways of earlier releases.
	Loaded []cluster.Ref `json:"loaded,omitzero"`
	// FrontendFixed is set by a gateway whose own settings name its frontend.
	FrontendFixed bool `json:"frontend_fixed,omitempty"`
	// FrontendMissing is the version that the instructor chose, if a gateway has failed to load it.
	FrontendMissing string `json:"frontend_missing,omitempty"`
	// LastActivity is when a participant last used a gateway, or when it started. Earlier releases send 0.
	LastActivity int64 `json:"last_activity,omitempty"`
	// Replica is set by a serverless container.
	Replica bool `json:"replica,omitempty"`
	// NotifyFlag is set by a machine with --notify, which ignores the address on the Connections page.
	NotifyFlag bool `json:"notify_flag,omitempty"`

	AutoCertificate bool `json:"auto_certificate,omitempty"` // the gateway orders its own certificate

	Clock int64 `json:"clock,omitempty"` // its wall clock, in milliseconds since 1970. Earlier releases send 0.

	Standby *Standby `json:"standby,omitempty"` // nil unless the machine is one
}

// StandingBy reports whether the machine is a standby that has not taken over.
func (r *Report) StandingBy() bool {
	return r.Standby != nil && (r.Log == nil || r.Log.Leader != r.Member.ID)
}

// Standby is what only a standby knows of itself. See status.StandbyServer.
type Standby struct {
	Lacks        []string `json:"lacks,omitempty"`
	SpareChecked int64    `json:"spare_checked,omitempty"`
	SpareProblem string   `json:"spare_problem,omitempty"`
}

// Lack is what one worker has not of what a template names.
type Lack struct {
	Template string           `json:"template"`
	What     string           `json:"what"` // the models and classes, in words
	Worker   cluster.WorkerID `json:"worker"`
}

// Bill is what a node says of its cost.
type Bill struct {
	Price jobs.Price `json:"price"`
	Spent int64      `json:"spent"` // micro-units since Since
	Since int64      `json:"since"` // milliseconds since 1970
}

// Described is what a gateway has found in the workers' descriptions. All gateways
// find the same.
type Described struct {
	Packs []status.Pack `json:"packs,omitempty"`
	Unfit []Unfitting   `json:"unfit,omitempty"`
}

// Unfitting is a worker whose description is not used.
type Unfitting struct {
	Worker cluster.WorkerID `json:"worker"`
	Why    string           `json:"why"`
}
