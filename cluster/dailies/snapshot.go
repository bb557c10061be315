package dailies

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Snapshot is the whole table as values.
type Snapshot struct {
	Rows  []Daily `cbor:"1,keyasint,omitempty"`
	Night Night   `cbor:"2,keyasint,omitzero"`
}

// Snapshot copies the table. What rows point to is never written in place.
func (t *Table) Snapshot() Snapshot { return Snapshot{append([]Daily(nil), t.rows...), t.night} }

// Restore makes a table from a snapshot.
func Restore(s Snapshot) *Table { return &Table{slices.Clone(s.Rows), s.Night} }

// Digest adds every row to d. An empty table adds nothing: older builds have none.
func (t *Table) Digest(d *cluster.Digest) {
	for i := range t.rows {
		d.Row("daily").Int(int64(i)).Value(&t.rows[i])
	}
	if t.night.Until > 0 {
		d.Row("night").Value(t.night)
	}
}
