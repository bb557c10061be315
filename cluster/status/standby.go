package status

import "github.com/ahelme/comfyume/cluster"

// StandbyServer describes what a standby could take over. An offline one has the figures of its last report, if any.
type StandbyServer struct {
	Node    cluster.NodeID `json:"node"`
	Name    string         `json:"name"`
	Online  bool           `json:"online"`
	Seen    int64          `json:"seen,omitempty"` // its last report, while it is offline
	Summary string         `json:"summary"`
	// Lacks has a sentence for each thing that wouldn't work after a takeover.
	Lacks []string `json:"lacks,omitempty"`

	ChangesBehind uint64 `json:"changes_behind"`
	FilesBehind   int    `json:"files_behind"`
	DiskNeeded    int64  `json:"disk_needed"` // bytes in total, including the files that it has
	DiskFree      int64  `json:"disk_free"`

	SpareOn      bool   `json:"spare_on"`
	SpareAddress string `json:"spare_address,omitempty"`
	SpareChecked int64  `json:"spare_checked,omitempty"` // when it was last tested from the internet
	SpareProblem string `json:"spare_problem,omitempty"`
}
