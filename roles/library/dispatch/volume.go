package dispatch

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/library"
)

const (
	volumeName = "the shared volume"
	// spaceTolerance is the change in free space that alone is worth an entry in the log.
	spaceTolerance = 1e9
)

// mountsVolume reports whether a machine can see the volume that the table records. If the renting
// settings name one, other machines may have mounted something else.
func (w World) mountsVolume(m *machine) bool {
	return m.Volume.Capacity > 0 && !m.paused && w.Names[m.Node] != "" && (w.VolumeID == "" || w.Rented[m.Node])
}

// volumeReporter returns the machine whose reports describe the volume, or nil. The lock is held.
func (d *Dispatcher) volumeReporter(w World) *machine {
	for _, m := range d.here() {
		if w.mountsVolume(m) {
			return m
		}
	}
	return nil
}

// withKnownChecksum adds the checksum that another machine found for the same file. The lock is held.
func (d *Dispatcher) withKnownChecksum(w World, c catalogue.Copy) catalogue.Copy {
	if !c.Protected || c.SHA256 != "" || c.Trouble != "" {
		return c
	}
	holdings := []catalogue.Holding{w.Holding(catalogue.SharedVolume)}
	for _, m := range d.machines {
		if w.mountsVolume(m) {
			holdings = append(holdings, m.Holding)
		}
	}
	for _, h := range holdings {
		if known, _ := h.Copy(c.ID); known.SameFile(c) && known.SHA256 != "" && known.Trouble == "" {
			return known
		}
	}
	return c
}

// isWithheld reports whether jobs must wait for a copy's checksum.
func isWithheld(row catalogue.Model, c catalogue.Copy) bool {
	return c.Protected && c.SHA256 == "" && row.Wanted != 0 && row.SHA256 != "" && row.Judge(c) == ""
}

// mayBeOriginal reports whether a copy's checksum could show that it is the model under another name.
func mayBeOriginal(row catalogue.Model, c catalogue.Copy) bool {
	return c.Protected && c.SHA256 == "" && c.Trouble == "" && c.Size == row.Size && row.SHA256 != "" && row.Owner == ""
}

// orderChecks says which files a machine must read. Protected files that nothing is waiting for come
// last. The lock is held.
func (d *Dispatcher) orderChecks(w World, m *machine, lacking []catalogue.Model, o *library.Orders) {
	var later []catalogue.Copy
	urgent := false
	for _, c := range m.Copies {
		row := w.Model(c.ID)
		if isWithheld(row, c) {
			o.Withhold = append(o.Withhold, c.ID)
		}
		check := catalogue.Copy{ID: c.ID, Verified: row.Verify}
		switch known := d.withKnownChecksum(w, c); {
		case known != c:
			o.Known = append(o.Known, known)
		case !unread(row, c):
		case !c.Protected:
			o.Verify = append(o.Verify, check)
		case isWithheld(row, c) || slices.ContainsFunc(lacking, func(row catalogue.Model) bool { return mayBeOriginal(row, c) }):
			o.Verify, urgent = append(o.Verify, check), true
		default:
			later = append(later, check)
		}
	}
	if !urgent {
		o.Verify = append(o.Verify, later...)
	}
}

// checkSpace adds the downloads that don't fit to the machine's failures.
func (m *machine) checkSpace(lacking []catalogue.Model) {
	m.tooLarge, m.Failed = tooLarge(m, lacking), nil
	for _, id := range m.tooLarge {
		m.Failed = append(m.Failed, catalogue.Copy{ID: id, Trouble: catalogue.DiskFull})
	}
	m.Failed = append(m.Failed, m.failed...)
	m.Failed = m.Failed[:min(len(m.Failed), catalogue.MaxFailed)]
}

// tooLarge returns the downloads that must not start on a machine's volume. A template's models are
// admitted together, so that the volume isn't filled with half of them.
func tooLarge(m *machine, lacking []catalogue.Model) (refused []catalogue.ID) {
	if m.Volume.Capacity == 0 {
		return nil
	}
	spare, admitted := m.Volume.Spare, map[catalogue.ID]bool{}
	admit := func(belongs func(catalogue.Model) bool) bool {
		group := slices.DeleteFunc(slices.Clone(lacking), func(row catalogue.Model) bool { return admitted[row.ID] || !belongs(row) })
		var size int64
		for _, row := range group {
			size += row.SpaceNeeded(m.Holding)
		}
		if size > max(spare, 0) {
			return false
		}
		spare -= size
		for _, row := range group {
			admitted[row.ID] = true
		}
		return true
	}
	admitTemplate := func(name string) bool {
		return admit(func(row catalogue.Model) bool { return slices.Contains(row.Templates, name) })
	}
	for _, row := range lacking {
		if m.fetches[row.ID].Size > 0 { // It has already reserved its space.
			admitted[row.ID], spare = true, spare-row.SpaceNeeded(m.Holding)
		}
	}
	for _, row := range lacking {
		templates := row.RequiredBy()
		switch {
		case slices.ContainsFunc(templates, admitTemplate), admitted[row.ID], row.SpaceNeeded(m.Holding) == 0:
		case len(templates) == 0 && admit(func(o catalogue.Model) bool { return o.ID == row.ID }):
		case slices.ContainsFunc(m.Copies, func(c catalogue.Copy) bool { return mayBeOriginal(row, c) }): // It waits for that checksum.
		default:
			refused = append(refused, row.ID)
		}
	}
	return refused
}

// isRemovedFromVolume reports whether the instructor removed this file while no machine had the volume.
func (w World) isRemovedFromVolume(row catalogue.Model, c catalogue.Copy) bool {
	if !slices.Contains(row.Remove, catalogue.SharedVolume) {
		return false
	}
	meant, _ := w.Holding(catalogue.SharedVolume).Copy(c.ID)
	return meant.SameFile(c)
}

// recordVolume returns the command that updates the table's record of the volume, or nil. The lock is held.
func (d *Dispatcher) recordVolume(w World) cluster.Command {
	was, now := w.Holding(catalogue.SharedVolume), catalogue.Holding{Node: catalogue.SharedVolume}
	if was.Volume.Capacity > 0 && was.Volume.ID != w.VolumeID {
		return &catalogue.Hold{Holding: now}
	}
	m := d.volumeReporter(w)
	if m == nil || w.OldFormat {
		return nil
	}
	now.Volume = catalogue.Volume{ID: w.VolumeID, Capacity: m.Volume.Capacity, Spare: m.Volume.Spare}
	for _, c := range m.Copies {
		// Leaving out a file that has changed since its removal was ordered ends that order.
		if row := w.Model(c.ID); c.Protected && (!slices.Contains(row.Remove, now.Node) || w.isRemovedFromVolume(row, c)) {
			now.Copies = append(now.Copies, d.withKnownChecksum(w, c))
		}
	}
	change := now.Volume.Spare - was.Volume.Spare
	if now.Equal(was) && was.Volume.Capacity > 0 && max(change, -change) < spaceTolerance {
		return nil
	}
	return &catalogue.Hold{Holding: now}
}

// UnusableOriginal returns the protected file that downloading a model would replace, or the zero value.
func (d *Dispatcher) UnusableOriginal(w World, row catalogue.Model) catalogue.Copy {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, h := range d.holdings(w) {
		if c, _ := h.Copy(row.ID); c.Protected && !w.Offline[h.Node] && row.Judge(c).NeedsDownload() {
			return c
		}
	}
	return catalogue.Copy{}
}

// recordedCopy describes a file on the volume while no machine has mounted it.
func recordedCopy(row catalogue.Model, c catalogue.Copy) (out status.ModelCopy, advice string) {
	out = status.ModelCopy{Node: catalogue.SharedVolume, Name: volumeName, SHA256: c.SHA256, Size: c.Size, State: status.ModelMissing}
	switch {
	case slices.Contains(row.Remove, catalogue.SharedVolume):
		out.State, out.Words = status.ModelRemoving, "will be deleted when a machine next mounts it, unless the file has changed"
	case row.AwaitsConsent(c):
		out.State, out.Words, advice = status.ModelDamaged, row.Judge(c).Error(), cure.ReplaceOriginal.Say(row.String())
	case row.Judge(c).NeedsDownload():
		out.Words = "will be replaced when a machine next mounts it"
	case c.SHA256 != "" && c.SHA256 == row.SHA256 && row.Witness != catalogue.ByMachine:
		out.Words = "verified when it was last mounted"
	default:
		out.Words = "present when it was last mounted"
	}
	return out, advice
}
