package state

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
)

// RecordImport adds to Settings.Imported, since level 15. A later import leaves those items alone,
// even if they have been removed.
type RecordImport struct {
	Items []string `cbor:"1,keyasint"` // each is KIND/NAME
}

const (
	kindRecordImport cluster.Kind = 29

	maxImportedItems = 10_000
	maxImportedItem  = 300 // bytes
)

// Kind of RecordImport.
func (RecordImport) Kind() cluster.Kind { return kindRecordImport }

// ImportedAccount returns the item under which an account is recorded.
func ImportedAccount(u cluster.User) string { return "account/" + string(u) }

func (s *Settings) planImport(c *RecordImport) (func() any, error) {
	next := slices.Concat(s.Imported, c.Items)
	slices.Sort(next)
	next = slices.Compact(next)
	invalid := func(item string) bool { return item == "" || len(item) > maxImportedItem }
	if len(next) > maxImportedItems || slices.ContainsFunc(c.Items, invalid) {
		return nil, cluster.Errorf(cluster.Invalid, "an import can record up to %d items, each of 1 to %d bytes", maxImportedItems, maxImportedItem)
	}
	return func() any { s.Imported = next; return nil }, nil
}

// Enrolled reports which accounts were imported, or added by a command, for a member of the class.
// Imports below level 15 kept no record, so their people are inferred from the activity log.
func (m *Machine) Enrolled() map[cluster.User]bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	enrolled := map[cluster.User]bool{}
	var lastImport int64
	for _, a := range m.audit {
		switch {
		case a.Kind == KindActed && a.Way == Imported(0, 0).Way:
			lastImport = a.At
		case a.Kind == people.KindPut && len(a.Names) > 0: // Generated accounts aren't logged.
			if p, ok := m.people.Person(cluster.User(a.Names[0])); ok && p.Created == a.At {
				enrolled[p.Name] = true
			}
		}
	}
	for _, p := range m.people.People() {
		_, recorded := slices.BinarySearch(m.settings.Imported, ImportedAccount(p.Name))
		enrolled[p.Name] = enrolled[p.Name] || recorded || p.Created < lastImport && (p.FirstSeen() != 0 || m.hasWork(p.Name))
	}
	return enrolled
}

func (m *Machine) hasWork(u cluster.User) bool {
	return len(m.files.Docs(u, "workflows")) > 0 || m.files.Used(u) != files.Used{}
}
