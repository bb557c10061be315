package state

import "github.com/ahelme/comfyume/cluster"

const kindRewindTime cluster.Kind = 4

// RewindTime sets table time back after a clock that was ahead has been corrected. Nothing else does, so
// the proposer must have confirmed the time. While jobs run, it only corrects costs, because their
// durations would be negative.
type RewindTime struct {
	To int64 `cbor:"1,keyasint"`
}

// Kind of RewindTime.
func (RewindTime) Kind() cluster.Kind { return kindRewindTime }

func planRewindTime(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	c, _ := cmd.(*RewindTime) // Its row has no other command.
	return m.moves("operations", ch, func() any {
		m.operations.Ledger.EndAt(c.To)
		if m.jobs.Count().Running > 0 {
			return nil
		}
		m.now = min(m.now, c.To)
		for i := range m.seen.order {
			m.seen.order[i].At = min(m.seen.order[i].At, c.To)
		}
		return nil
	}, nil)
}
