package dispatch

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// An order to remove a model names a machine, and means the copy that the table lists for it. The table keeps
// that copy for as long as the order stands, and the leader passes the order on only while the machine reports
// the same bytes. So this also holds for orders stored by earlier releases, and for machines that run one.

// removal is how an order to remove a model applies to the file that a machine has now.
type removal int

const (
	notOrdered removal = iota
	removeNow
	awaitChecksum
	otherFile // the order lapses
)

// Removing notes which copies of a model online machines have at the moment when its removal is ordered. The
// table may be a few seconds behind.
func (d *Dispatcher) Removing(id catalogue.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.here() {
		delete(m.removing, id)
		if c, has := m.Copy(id); has {
			m.removing[id] = c
		}
	}
}

// meant is the copy that an order to remove a model means. live: the machine has been online since the order.
func (m *machine) meant(w World, id catalogue.ID) (c catalogue.Copy, live, ok bool) {
	if c, ok := m.removing[id]; ok {
		return c, true, true
	}
	c, ok = w.Holding(m.Node).Copy(id)
	return c, false, ok
}

// removal compares a machine's copy with the one that was meant. The lock is held.
func (m *machine) removal(w World, row catalogue.Model, now catalogue.Copy) removal {
	if !slices.Contains(row.Remove, m.Node) {
		return notOrdered
	}
	was, live, ok := m.meant(w, row.ID)
	switch {
	case !ok || now.Size != was.Size || was.Protected && !was.SameFile(now):
		return otherFile
	case was.SHA256 != "" && now.SHA256 == "" && !now.Trouble.NeedsDownload():
		return awaitChecksum
	case was.SHA256 != "" && now.SHA256 == was.SHA256:
		return removeNow
	case was.SHA256 != "":
		return otherFile
	case live: // It had no checksum yet. From now on it may have one.
		m.removing[row.ID] = now
		return removeNow
	case was.Trouble.NeedsDownload() && was.Trouble != catalogue.Unreadable && now.Trouble == was.Trouble: // never gets a checksum
		return removeNow
	}
	return otherFile
}

// forTable is a machine's holding as the table should have it: with the copies that orders still mean in place
// of the files that have their names now. The lock is held.
func (m *machine) forTable(w World) catalogue.Holding {
	h := m.Holding
	for _, row := range w.Models() {
		if !slices.Contains(row.Remove, m.Node) {
			continue
		}
		i := slices.IndexFunc(h.Copies, func(c catalogue.Copy) bool { return c.ID == row.ID })
		was, _, ok := m.meant(w, row.ID)
		switch h.Copies = slices.Clone(h.Copies); {
		case ok && i >= 0:
			h.Copies[i] = was
		case i >= 0: // nothing was meant, which ends the order
			h.Copies = slices.Delete(h.Copies, i, i+1)
		case ok && m.paused && len(h.Copies) < catalogue.MaxCopies: // its folder is not mounted yet
			h.Copies = append(h.Copies, was)
		}
	}
	if w.OldFormat {
		return h.WithoutVolume()
	}
	return h
}

// standing are the machines of row.Remove that have not reported another file in its place. The lock is held.
func (d *Dispatcher) standing(w World, row catalogue.Model) []cluster.NodeID {
	return slices.DeleteFunc(slices.Clone(row.Remove), func(n cluster.NodeID) bool {
		m := d.machines[n]
		if m == nil {
			return false
		}
		now, has := m.Copy(row.ID)
		return has && m.removal(w, row, now) == otherFile
	})
}
