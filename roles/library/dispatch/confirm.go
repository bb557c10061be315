package dispatch

import (
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/library"
)

// unaskedScan is how long a machine of an earlier release, which ignores Orders.Rescan, usually takes to
// look at its folders again and report.
const unaskedScan = 5 * time.Second

// Confirm has every online machine look at its folders again. Until it has, its copy of the model is shown
// as being checked: the file may have been deleted or replaced since the last report.
func (d *Dispatcher) Confirm(id catalogue.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.here() {
		m.asked, m.unconfirmed[id] = time.Now(), true
		m.rescan = max(m.asked.UnixNano(), m.rescan+1)
	}
}

// noteScan takes from a report whether the machine has looked. The lock is held.
func (m *machine) noteScan(r library.Report) {
	if r.Scanned == m.rescan || r.Scanned == 0 && time.Since(m.asked) > unaskedScan {
		clear(m.unconfirmed)
	}
}
