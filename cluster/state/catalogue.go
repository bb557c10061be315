package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// ModelSourcesLevel is the level from which a model keeps the link and checksum that each template gives for it.
const ModelSourcesLevel = 11

// Catalogue is the table of model files as it is now. It may be kept.
func (m *Machine) Catalogue() *catalogue.Table {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return new(*m.catalogue)
}

func planCatalogue(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.catalogue.Plan(cmd)
	if c, ok := cmd.(*catalogue.Put); ok && c.Model.Version == 0 && m.people.Gone(c.Model.Owner) {
		err = errGone
	}
	return m.moves("catalogue", ch, func() any { mutate(); return nil }, err)
}

func noteModel(_ *Machine, c *catalogue.Put) note {
	return note{way: uint8(c.Deed), names: []string{c.Model.String()}}
}
