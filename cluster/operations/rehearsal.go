package operations

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Rehearsal is the newest one. A new leader goes on with it.
type Rehearsal struct {
	Revision int64  `cbor:"1,keyasint" json:"-"`
	Began    int64  `cbor:"2,keyasint" json:"began"` // 0 = there has been none
	Ended    int64  `cbor:"3,keyasint,omitempty" json:"ended"`
	Trial    string `cbor:"4,keyasint,omitempty" json:"trial,omitempty"` // the version of ComfyUI that it tries
	Runs     []Run  `cbor:"5,keyasint,omitempty" json:"-"`
	// Shares are the volumes with which a rehearsal last passed.
	Shares []string `cbor:"6,keyasint,omitempty" json:"-"`
	// Proofs are the results of this rehearsal and earlier ones, oldest first. Since level 14.
	Proofs []Proof `cbor:"7,keyasint,omitempty" json:"-"`
	// Timings are from this rehearsal and earlier ones, oldest first. Since level 14.
	Timings []Timing `cbor:"8,keyasint,omitempty" json:"-"`
}

// Proof is a template's result with one setup.
type Proof struct {
	Template string   `cbor:"1,keyasint"`
	Began    int64    `cbor:"2,keyasint"` // its rehearsal
	Result   Result   `cbor:"3,keyasint"` // Passed, Failed or Skipped
	Setup    RunSetup `cbor:"4,keyasint"`
	// Flat and OutOfMemory are those of its Run.
	Flat        bool `cbor:"5,keyasint,omitempty"`
	OutOfMemory bool `cbor:"6,keyasint,omitempty"`
}

// RunSetup is what a template was rehearsed with. A field is empty if it is unknown or doesn't apply.
type RunSetup struct {
	Version     cluster.Ref `cbor:"1,keyasint,omitempty"` // the template's checksum
	Device      string      `cbor:"2,keyasint,omitempty"`
	Type        string      `cbor:"3,keyasint,omitempty"` // of a rented machine
	FirstChoice string      `cbor:"4,keyasint,omitempty"` // the type that the renting settings preferred
	Release     string      `cbor:"5,keyasint,omitempty"` // the workshop's ComfyUI version
	ComfyUI     string      `cbor:"6,keyasint,omitempty"` // the version that the worker reported
	Packs       string      `cbor:"7,keyasint,omitempty"` // a checksum of the approved node packs
}

// TypeOf returns the instance type of a workshop machine, or "" if it wasn't rented.
func (r Renting) TypeOf(machine string) string {
	for _, row := range slices.Backward(r.Machines) {
		rejoined := !row.Adopted && strings.HasPrefix(machine, row.Name+"-") // The tailnet then adds a number.
		if rejoined || row.Hosts(machine) {
			return row.Type
		}
	}
	return ""
}

// MaxRuns bounds a rehearsal.
const MaxRuns = 400

// Run is one template on one worker.
type Run struct {
	Template string           `cbor:"1,keyasint" json:"template"`
	Worker   cluster.WorkerID `cbor:"2,keyasint" json:"worker"`
	Device   string           `cbor:"3,keyasint,omitempty" json:"device"`
	Job      jobs.ID          `cbor:"4,keyasint,omitzero" json:"job,omitzero"`
	Result   Result           `cbor:"5,keyasint,omitempty" json:"result"`
	Said     string           `cbor:"6,keyasint,omitempty" json:"-"`      // by whoever refused or failed it
	Millis   int64            `cbor:"7,keyasint,omitempty" json:"millis"` // on the GPU, with the loading of models
	VRAM     int64            `cbor:"8,keyasint,omitempty" json:"vram"`   // the most bytes that were seen in use
	Files    int              `cbor:"9,keyasint,omitempty" json:"files"`
	Unplayed int              `cbor:"10,keyasint,omitempty" json:"unplayed"` // of those: delivered, but nothing here reads them

	Version cluster.Ref `cbor:"11,keyasint,omitempty" json:"-"` // the checksum of the template that was queued; since level 14
	// SecondDue is set from when the run passes until its second take and any draft have ended. Since level 15.
	SecondDue bool `cbor:"12,keyasint,omitempty" json:"-"`
	// Flat is set if the run passed, but its image or video is one colour throughout. Since level 16.
	Flat bool `cbor:"13,keyasint,omitempty" json:"flat,omitempty"`

	// Drafted is set on the one run whose second take is followed by a draft and its full render. Since level 17.
	Drafted      bool   `cbor:"14,keyasint,omitempty" json:"-"`
	DraftMillis  int64  `cbor:"15,keyasint,omitempty" json:"draft_millis,omitempty"`
	FullMillis   int64  `cbor:"16,keyasint,omitempty" json:"full_millis,omitempty"`
	DraftFailure string `cbor:"17,keyasint,omitempty" json:"-"` // why either job didn't finish

	// OutOfMemory is set if the run failed because the GPU had too little memory. Since level 19.
	OutOfMemory bool `cbor:"18,keyasint,omitempty" json:"-"`
}

// Result of a run; "" while there is none.
type Result string

// The results.
const (
	Passed  Result = "passed"
	Skipped Result = "skipped" // it needs somebody's file, or costs money elsewhere
	Refused Result = "refused" // it cannot be queued
	Failed  Result = "failed"
	Stopped Result = "stopped"
)

// Running reports whether it has begun and not ended.
func (r Rehearsal) Running() bool { return r.Began != 0 && r.Ended == 0 }

// Count counts the runs with one of some results.
func (r Rehearsal) Count(of ...Result) (n int) {
	for _, run := range r.Runs {
		if slices.Contains(of, run.Result) {
			n++
		}
	}
	return n
}

// Address is a node class that only one ComfyUI claims to have: that of a worker, or the one of a version
// on trial beside it. A job that needs it runs there.
func Address(w cluster.WorkerID, trial string) string {
	if trial != "" {
		return "ComfyUI " + trial + " on " + string(w)
	}
	return "the worker " + string(w)
}
