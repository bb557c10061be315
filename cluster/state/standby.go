package state

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// OptionSpareAddress is "on" if the instructor has agreed to a public address on each standby.
const OptionSpareAddress = "spare-address"

// Standby describes a gateway that participants only use after it has taken over.
type Standby struct {
	On bool `cbor:"1,keyasint,omitempty" json:"on"`
	// Spare is the public address that it last opened, or "".
	Spare string `cbor:"2,keyasint,omitempty" json:"spare,omitempty"`
	// Usual is the main server's public address, which is needed while that server is down.
	Usual string `cbor:"3,keyasint,omitempty" json:"usual,omitempty"`
}

// SetStandby replaces a server's Standby.
type SetStandby struct {
	Node    cluster.NodeID `cbor:"1,keyasint"`
	Standby Standby        `cbor:"2,keyasint"`
}

// KindSetStandby is the kind of SetStandby.
const KindSetStandby cluster.Kind = 17

// Kind of SetStandby.
func (SetStandby) Kind() cluster.Kind { return KindSetStandby }

func (t *nodes) setStandby(c *SetStandby) (func() any, error) {
	n, ok := t.rows[c.Node]
	if !ok || n.Left > 0 || !n.Core() {
		return nil, cluster.Errorf(cluster.NotFound, "there is no server %.40q", c.Node)
	}
	if len(c.Standby.Spare) > maxOption || len(c.Standby.Usual) > maxOption {
		return nil, cluster.Errorf(cluster.Invalid, "an address can be at most %d bytes long", maxOption)
	}
	return func() any { n.Standby = c.Standby; return nil }, nil
}

// standbyNeedsTemplates reports whether a departing server's templates must stay, because a standby
// has no folder of its own.
func (m *Machine) standbyNeedsTemplates(leaving cluster.NodeID) bool {
	return slices.ContainsFunc(m.nodes.all(), func(n Node) bool { return n.Standby.On && n.Left == 0 && n.ID != leaving })
}
