package catalogue

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// VolumeLevel is the data format from which the table describes the shared volume and the model bucket.
const VolumeLevel = 15

// SharedVolume is the Node of the holding that records the shared volume's files between rentals.
const SharedVolume cluster.NodeID = "(volume)"

// Volume describes a shared volume's space. The zero value means that there is no volume.
type Volume struct {
	ID       string `cbor:"1,keyasint,omitempty"` // from the renting settings; empty if they name none
	Capacity int64  `cbor:"2,keyasint,omitempty"`
	// Spare is the bytes that downloads may use, including unfinished ones. It is negative if
	// less than the reserve is free.
	Spare int64 `cbor:"3,keyasint,omitempty"`
}

// Holding returns the files of a machine, or of SharedVolume.
func (t *Table) Holding(n cluster.NodeID) Holding {
	if i := slices.IndexFunc(t.holdings, func(h Holding) bool { return h.Node == n }); i >= 0 {
		return t.holdings[i]
	}
	return Holding{Node: n}
}

// SameFile reports whether two protected copies are one unchanged file.
func (c Copy) SameFile(o Copy) bool {
	return c.Protected && o.Protected && c.ID == o.ID && c.Size == o.Size && c.Modified == o.Modified
}

// NeedsDownload reports whether another copy of the file would fix a problem.
func (t Trouble) NeedsDownload() bool { return t != "" && t != NoPermission }

// AwaitsConsent reports whether a copy is unusable, and stays until the instructor has it replaced.
func (m *Model) AwaitsConsent(c Copy) bool {
	return c.Protected && (m.Replace == 0 || m.Replace != c.Modified) && m.Judge(c).NeedsDownload()
}

// SpaceNeeded returns the bytes that a model would add to a volume with these files.
func (m *Model) SpaceNeeded(h Holding) int64 {
	c, has := h.Copy(m.ID)
	linkable := func(o Copy) bool { return o.Protected && o.Trouble == "" && o.SHA256 != "" && o.SHA256 == m.SHA256 }
	switch {
	case m.Owner != "" || has && !m.Judge(c).NeedsDownload() || slices.ContainsFunc(h.Copies, linkable):
		return 0
	case c.Protected && c.Trouble == CutOff: // It is emptied first, if both don't fit.
		return max(m.ExpectedSize()-c.Size, 0)
	}
	return m.ExpectedSize()
}

// Shortfall returns the bytes that a volume lacks for the required and requested models.
func (t *Table) Shortfall(h Holding) int64 {
	var needed int64
	for i := range t.models {
		if m := &t.models[i]; m.Wanted != 0 || len(m.RequiredBy()) > 0 {
			needed += m.SpaceNeeded(h)
		}
	}
	if needed == 0 {
		return 0
	}
	return max(needed-h.Volume.Spare, 0)
}

// WithoutVolume returns the holding as data formats below VolumeLevel store it.
func (h Holding) WithoutVolume() Holding {
	h.Volume, h.Copies = Volume{}, slices.Clone(h.Copies)
	for i := range h.Copies {
		h.Copies[i].Protected, h.Copies[i].Modified = false, 0
	}
	return h
}
