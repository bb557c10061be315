package library

import (
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

// A machine reports each Beat. It stops fetching when it has had no orders for OrdersHold: the leader
// gives its link to another machine only after a longer time, so two never fetch one file from outside.
const (
	Beat       = time.Second
	OrdersHold = 20 * time.Second
)

// Outside stands for a model's link where a machine could stand.
const Outside cluster.NodeID = "(link)"

// Bucket is the source that stands for the model bucket.
const Bucket cluster.NodeID = "(bucket)"

// Report is what a machine tells the leader.
type Report struct {
	Holding *catalogue.Holding `cbor:"1,keyasint,omitempty"` // nil: as before
	Fetches []Progress         `cbor:"2,keyasint,omitempty"`
	Paused  bool               `cbor:"3,keyasint,omitempty"` // its models folder is not mounted yet, or not responding
	// Scanned is the last Orders.Rescan that Holding answers, -1 if there was none. Earlier releases leave it 0.
	Scanned int64 `cbor:"4,keyasint,omitempty"`
	// Volume is measured by the scan that found the holding's files.
	Volume      catalogue.Volume `cbor:"5,keyasint,omitzero"`
	ReadsBucket bool             `cbor:"6,keyasint,omitempty"` // it understands the source Bucket
}

// Progress is of a model that a machine fetches, or has tried to.
type Progress struct {
	ID      catalogue.ID     `cbor:"1,keyasint"`
	From    cluster.NodeID   `cbor:"2,keyasint,omitempty"` // "" = it does not fetch now
	Have    int64            `cbor:"3,keyasint,omitempty"` // bytes
	Size    int64            `cbor:"4,keyasint,omitempty"`
	Speed   int64            `cbor:"5,keyasint,omitempty"` // bytes a second
	Refuses []cluster.NodeID `cbor:"6,keyasint,omitempty"` // sources that have failed it
	Try     int64            `cbor:"7,keyasint,omitempty"` // the Fetch's

	BucketTrouble catalogue.Trouble `cbor:"8,keyasint,omitempty"` // why the model bucket last failed
}

// Orders are the leader's answer: all that the machine is to do, each time.
type Orders struct {
	Again  bool             `cbor:"1,keyasint,omitempty"` // the leader does not know its holding; nothing else counts
	Fetch  []Fetch          `cbor:"2,keyasint,omitempty"`
	Remove []catalogue.ID   `cbor:"3,keyasint,omitempty"`
	Verify []catalogue.Copy `cbor:"4,keyasint,omitempty"` // to be read again, with the Verified that they have then
	Wrong  []catalogue.Copy `cbor:"5,keyasint,omitempty"` // sound to look at, and not what the catalogue says
	Rate   int64            `cbor:"6,keyasint,omitempty"`
	Rescan int64            `cbor:"7,keyasint,omitempty"` // with another number, the folders are read again immediately

	Known    []catalogue.Copy `cbor:"8,keyasint,omitempty"` // protected files that another machine has read
	Withhold []catalogue.ID   `cbor:"9,keyasint,omitempty"` // protected files that jobs must not load yet
}

// Fetch is a wanted model that the machine lacks.
type Fetch struct {
	ID     catalogue.ID   `cbor:"1,keyasint"`
	Size   int64          `cbor:"2,keyasint,omitempty"` // 0 = ask the link
	SHA256 cluster.Ref    `cbor:"3,keyasint,omitempty"`
	From   cluster.NodeID `cbor:"4,keyasint,omitempty"` // "" = not now
	Link   hub.Link       `cbor:"5,keyasint,omitzero"`  // with Outside; with Bucket, only its host
	Try    int64          `cbor:"6,keyasint,omitempty"` // with another number, failures are forgotten
	Verify int64          `cbor:"7,keyasint,omitempty"` // the copy's Verified

	Replace int64 `cbor:"8,keyasint,omitempty"` // see catalogue.Model
}
