package dispatch

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// eachCopy is how long a machine's list waits for each file in it before it goes into the log again: one
// that changes all the time adds some kB a second.
const eachCopy = 30 * time.Millisecond

// Tidy returns what the table should learn from the reports.
func (d *Dispatcher) Tidy(w World) (out []cluster.Command) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.here() {
		now := m.forTable(w)
		removed := slices.ContainsFunc(w.Models(), func(row catalogue.Model) bool {
			return slices.Contains(row.Remove, m.Node) && !has(now, row.ID)
		})
		if (removed || !now.Equal(w.Holding(m.Node))) && w.Names[m.Node] != "" && time.Since(m.noted) > time.Duration(len(m.Copies))*eachCopy {
			m.noted = time.Now()
			out = append(out, &catalogue.Hold{Holding: now})
		}
	}
	if time.Since(d.recorded) > time.Duration(len(w.Holding(catalogue.SharedVolume).Copies))*eachCopy {
		if cmd := d.recordVolume(w); cmd != nil {
			d.recorded, out = time.Now(), append(out, cmd)
		}
	}
	for _, row := range w.Models() {
		if next := d.withBucket(w, row); next.Bucket != row.Bucket && !w.OldFormat {
			out = append(out, &catalogue.Put{Model: next})
		} else if standing := d.standing(w, row); len(standing) < len(row.Remove) {
			row.Remove = standing
			out = append(out, &catalogue.Put{Model: row})
		} else if c, ok := d.agreed(w, row); ok && (row.SHA256 == "" && row.Inert() || row.SHA256 == c.SHA256) {
			if row.SHA256 == "" {
				row.Witness = catalogue.ByMachine
			}
			row.Size, row.SHA256 = c.Size, c.SHA256
			out = append(out, &catalogue.Put{Model: row})
		} else if row.Wanted == 0 && !row.Keep && row.AskedBy == "" && len(row.Templates)+len(row.Remove) == 0 && len(d.copies(w, row.ID)) == 0 {
			out = append(out, &catalogue.Put{Model: row, Drop: true})
		}
	}
	return out
}

func has(h catalogue.Holding, id catalogue.ID) bool {
	_, ok := h.Copy(id)
	return ok
}

// agreed is the copy that tells what is not known yet of a model that is to travel, if all sound ones are the same.
func (d *Dispatcher) agreed(w World, row catalogue.Model) (one catalogue.Copy, ok bool) {
	if row.Wanted == 0 && !row.Keep || row.SHA256 != "" && row.Size > 0 {
		return one, false
	}
	for _, m := range d.here() {
		c, has := m.Copy(row.ID)
		if !has || row.Judge(c) != "" || w.Drained[m.Node] && row.Link != "" {
			continue
		}
		if c.SHA256 == "" || ok && c.SHA256 != one.SHA256 {
			return one, false
		}
		one, ok = c, true
	}
	return one, ok
}

// holdings are the newest that are known, also of machines that are away. The lock is held.
func (d *Dispatcher) holdings(w World) (out []catalogue.Holding) {
	for _, m := range d.here() {
		if w.Names[m.Node] != "" {
			out = append(out, m.Holding)
		}
	}
	for _, h := range w.Holdings() {
		if d.machines[h.Node] == nil && (h.Node != catalogue.SharedVolume || d.volumeReporter(w) == nil) {
			out = append(out, h)
		}
	}
	return out
}

func (d *Dispatcher) copies(w World, id catalogue.ID) []catalogue.Holding {
	return slices.DeleteFunc(d.holdings(w), func(h catalogue.Holding) bool { return !has(h, id) })
}

// Sound are the copies of a model that look sound, whatever their digest, also on machines that are away.
func (d *Dispatcher) Sound(w World, id catalogue.ID) (out []catalogue.Copy) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, h := range d.copies(w, id) {
		if c, _ := h.Copy(id); c.Trouble == "" {
			out = append(out, c)
		}
	}
	return out
}
