package files

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// KindPutResults is the kind of PutResults, since level 8.
const KindPutResults cluster.Kind = 211

// Role says how a result counts as a take.
type Role uint8

// The roles.
const (
	RoleReported   Role = iota // a node's output lists it; the job's history decides whether it is a frame
	RoleStandalone             // no node lists it, and it is a take of its own
	RoleFrame                  // no node lists it, and it is a frame of an image sequence
	RoleCompanion              // it belongs to another file's take, like a caption or a workflow PNG
)

// Origin describes a result from a job's workspace, since level 8.
type Origin struct {
	Series      string `cbor:"1,keyasint,omitempty"` // Series.ID
	Fingerprint string `cbor:"2,keyasint,omitempty"` // of the whole series; "" = never matched by a later run
	Start       int64  `cbor:"3,keyasint,omitempty"` // see Series.Place
	Role        Role   `cbor:"4,keyasint,omitempty"`
	CompanionOf string `cbor:"5,keyasint,omitempty"` // the Item of the file that it accompanies
}

// PlacedResult is a result with its final name.
type PlacedResult struct {
	Place    Place       `cbor:"1,keyasint"`
	Item     string      `cbor:"2,keyasint"`
	Ref      cluster.Ref `cbor:"3,keyasint"`
	Size     int64       `cbor:"4,keyasint"`
	Origin   Origin      `cbor:"5,keyasint,omitzero"`
	Replaces cluster.Ref `cbor:"6,keyasint,omitempty"` // the content that may be overwritten at Place
	Backup   string      `cbor:"7,keyasint,omitempty"` // if set, the overwritten file is kept under this name
}

// PutResults records files of a job that the lease holds, in any area, under names that the leader
// chose with PlanDelivery. If a name has been taken since, the whole command is a Conflict.
type PutResults struct {
	User     cluster.User     `cbor:"1,keyasint"`
	Prompt   string           `cbor:"2,keyasint"`
	Worker   cluster.WorkerID `cbor:"3,keyasint"`
	Epoch    uint64           `cbor:"4,keyasint"`
	Files    []PlacedResult   `cbor:"5,keyasint,omitempty"`
	Counters []Counter        `cbor:"6,keyasint,omitempty"` // each is raised to at least N
}

// Kind of PutResults.
func (PutResults) Kind() cluster.Kind { return KindPutResults }

func (c *PutResults) owner() cluster.User { return c.User }

func (c *PutResults) plan(t *Table, now int64) (func() any, error) {
	if !c.User.Valid() {
		return nil, cluster.Errorf(cluster.Invalid, "invalid file owner")
	}
	for i := range c.Files {
		if err := c.check(t.read(c.User), &c.Files[i]); err != nil {
			return nil, err
		}
	}
	return func() any {
		h := t.home(c.User)
		for _, r := range c.Files {
			if old := h.files[r.Place]; old != nil && r.Backup != "" {
				backup := *old
				backup.Place.Name = r.Backup
				h.files[backup.Place] = &backup
			}
			h.files[r.Place] = &File{Place: r.Place, Ref: r.Ref, Size: r.Size, Created: now, Prompt: c.Prompt, Item: r.Item, Origin: r.Origin}
			h.items[itemKey(c.Prompt, r.Item)] = r.Place
		}
		for _, counter := range c.Counters {
			h.counters[counter.Key] = max(h.counters[counter.Key], counter.N)
		}
		return nil
	}, nil
}

func (c *PutResults) check(h *home, r *PlacedResult) error {
	if r.Item == "" || len(r.Item) > maxPath || !r.Ref.Valid() || r.Size < 0 {
		return cluster.Errorf(cluster.Invalid, "invalid output file")
	}
	if err := checkPlace(c.User, r.Place); err != nil {
		return err
	}
	old := h.files[r.Place]
	taken := old != nil && old.Prompt != c.Prompt && old.Ref != r.Replaces
	if r.Backup != "" {
		if err := checkName(r.Backup); err != nil {
			return err
		}
		taken = taken || h.files[Place{r.Place.Area, r.Place.Subfolder, r.Backup}] != nil
	}
	if taken {
		return cluster.Errorf(cluster.Conflict, "the file name %.100q is already in use", r.Place.Name)
	}
	return nil
}

func itemKey(prompt, item string) string { return prompt + "\x00" + item }

// WithoutOrigins is the command for levels below 8.
func (c *Adopt) WithoutOrigins() cluster.Command {
	older := *c
	older.Files = slices.Clone(c.Files)
	for i := range older.Files {
		older.Files[i].Origin = Origin{}
	}
	return &older
}
