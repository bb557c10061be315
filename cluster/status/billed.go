package status

import "github.com/ahelme/comfyume/cluster/jobs"

// Billed is a machine, container, deployment or volume that is being paid for now.
type Billed struct {
	Name  string     `json:"name"`
	Kind  BilledKind `json:"kind"`
	Price jobs.Price `json:"price"`
	// Automatic is set if the workshop deletes it once it is no longer needed.
	Automatic bool   `json:"automatic"`
	Console   string `json:"console,omitempty"` // the address of Verda's console, if it is billed there
	Advice    string `json:"advice"`            // how the bill ends, as a sentence
}

// BilledKind says what is billed.
type BilledKind string

// The kinds of Billed.
const (
	BilledMachine   BilledKind = "machine"
	BilledServer    BilledKind = "server" // runs the workshop, and has no GPU role
	BilledContainer BilledKind = "container"
	BilledVolume    BilledKind = "volume"
	// BilledDeployment is a container deployment with its disk, secret and key. Its price is unknown, and left empty.
	BilledDeployment BilledKind = "deployment"
)
