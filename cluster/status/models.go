package status

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Models answers GET /api/models.
type Models struct {
	Models []Model         `json:"models"` // by ID
	Terms  catalogue.Terms `json:"terms"`
}

// Model is a row of the catalogue, or a file that only machines know.
type Model struct {
	catalogue.Model
	Key     string      `json:"id"` // what commands take
	State   ModelState  `json:"state"`
	Words   string      `json:"words"`             // the same for people
	Cure    string      `json:"cure,omitempty"`    // if somebody must do something
	Warning string      `json:"warning,omitempty"` // of its licence
	Backup  string      `json:"backup"`            // what backups have of it
	Jobs    int         `json:"jobs"`              // of the last week that load it
	Breaks  string      `json:"breaks,omitempty"`  // what removing it would cost, as sentences
	Copies  []ModelCopy `json:"copies"`
	// Optional are the templates that load it only in bypassed or muted nodes. Templates has those that require it.
	Optional   []string `json:"optional_for,omitempty"`
	NeedsLink  bool     `json:"needs_link,omitempty"`  // it has no link, and no machine has a copy
	NeedsToken bool     `json:"needs_token,omitempty"` // its link is gated, and no machine has a copy
	NoAccess   bool     `json:"no_access,omitempty"`   // its link is gated and the server can't open it, even if a machine has a copy
	OnVolume   bool     `json:"on_volume,omitempty"`   // a file of this name is on the shared volume
	InBucket   bool     `json:"in_bucket,omitempty"`   // it can be downloaded from the model bucket
	// NeedsConsent is set while an unusable file stays in place. Downloading the model by name replaces it.
	NeedsConsent bool `json:"needs_consent,omitempty"`
	// SameAs names a model in use that has the same content on the volume, and may be a link to this file.
	SameAs string `json:"same_as,omitempty"`
	// BucketNote says whether the model bucket has the right file, if a bucket is connected.
	BucketNote string `json:"bucket_note,omitempty"`
	// Conflict says which two files claim this name, if any do.
	Conflict string `json:"conflict,omitempty"`
	// Links are the links to choose from, if templates are in conflict. LinkInUse is the one that keeps the workshop's file, if any.
	Links     []string `json:"links,omitempty"`
	LinkInUse string   `json:"link_in_use,omitempty"`
	// Summary is a sentence for the instructor. Words and Cure are for an administrator.
	Summary string   `json:"summary,omitempty"`
	Problem *Problem `json:"problem,omitempty"`
}

// NoModelLink is the Short of a Problem about a template's model that has no download link.
const NoModelLink = "A model has no download link"

// ModelNameConflict is the Short of a Problem about two files that claim one model's name.
const ModelNameConflict = "Two different models have the same name"

// ModelCopy is a model at one machine.
type ModelCopy struct {
	Node   cluster.NodeID `json:"node"`
	Name   string         `json:"name"` // the machine's
	State  ModelState     `json:"state"`
	Words  string         `json:"words"`
	SHA256 cluster.Ref    `json:"sha256,omitempty"`
	Size   int64          `json:"size"`
	Have   int64          `json:"have,omitempty"`  // bytes, while it is coming
	Speed  int64          `json:"speed,omitempty"` // bytes a second
	Left   int64          `json:"left,omitempty"`  // seconds, 0 = not known

	Retrying bool `json:"retrying,omitempty"` // the download failed, but may succeed without anyone's help
}

// ModelState is of a copy. That of a model is the first in this order that any of its copies has.
type ModelState string

// The states.
const (
	ModelComing     ModelState = "coming"
	ModelFailed     ModelState = "failed"
	ModelDamaged    ModelState = "damaged"
	ModelWaiting    ModelState = "waiting"
	ModelRemoving   ModelState = "removing"
	ModelChecking   ModelState = "checking"
	ModelConflict   ModelState = "conflict"   // templates or machines mean different files by its name
	ModelUnverified ModelState = "unverified" // it looks sound, and no digest is known to hold it against
	ModelVerified   ModelState = "verified"
	ModelMissing    ModelState = "missing" // of a copy: its machine is away
)

// ModelAction is the body of POST /api/models, which answers with the Models that it was about.
type ModelAction struct {
	Verb   string   `json:"verb"`            // show, fetch, prefetch, cancel, verify, accept, keep, share, rm, terms
	Names  []string `json:"names,omitempty"` // ids or file names; templates for prefetch. None is all for show, verify and prefetch
	Link   string   `json:"link,omitempty"`
	SHA256 string   `json:"sha256,omitempty"`
	First  bool     `json:"first,omitempty"` // before all other downloads
	Force  bool     `json:"force,omitempty"` // remove it although something breaks

	Optional bool `json:"optional,omitempty"` // prefetch includes the models of bypassed and muted nodes

	Terms catalogue.Terms `json:"terms,omitzero"`
}
