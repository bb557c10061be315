package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Operations is the table of software, rehearsal, timetable and money as it is now. It may be kept.
func (m *Machine) Operations() operations.Table {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.operations
}

func planOperations(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.operations.Plan(cmd)
	return m.moves("operations", ch, func() any { mutate(); return nil }, err)
}

// thenCharge is a change to jobs, and what they have cost. Below level 7 no build has a ledger.
func (m *Machine) thenCharge(ids []jobs.ID, change func() any) func() any {
	if m.level < 7 {
		return change
	}
	return func() any { return m.operations.Ledger.Charging(m.jobs, ids, m.now, change) }
}

func noteSoftware(_ *Machine, c *operations.SetSoftware) note {
	return note{way: uint8(c.Deed), names: []string{c.Name}}
}

func noteRented(_ *Machine, c *operations.PutRented) note {
	n := names(c.Name)
	switch {
	case c.Stage == operations.StageDeleted:
		n.way = 3
	case !c.Stage.Active():
		n.way = 2
	case c.Adopted:
		n.way = 1
	}
	return n
}
