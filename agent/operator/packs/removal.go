package packs

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
)

// maxRemovalDelay is how long machines that are starting or restarting can delay the removal of a pack.
const maxRemovalDelay = 5 * time.Minute

// blame records when every ready machine first blamed a pack in one revision of an environment.
type blame struct {
	revision int64
	at       time.Time
}

// shouldDelayRemoval reports whether to wait for another machine, on which the blamed packs may work.
func (d *Desk) shouldDelayRemoval(e operations.Environment) bool {
	first := &d.firstBlamed[e.Number]
	if first.revision != e.Revision {
		*first = blame{revision: e.Revision, at: time.Now()}
	}
	return time.Since(first.at) < maxRemovalDelay && slices.ContainsFunc(d.Machines(), d.mayBeReadySoon)
}

// mayBeReadySoon reports whether a machine is setting up, or went offline recently and may be restarting.
func (d *Desk) mayBeReadySoon(m world.Machine) bool {
	if !m.Here {
		lastSeen := time.UnixMilli(m.Seen)
		if m.Seen == 0 { // A restart loses the reports, so assume that it was online until the first round.
			lastSeen = d.firstRound
		}
		return time.Since(lastSeen) < maxRemovalDelay
	}
	setup, reported := m.Report.Tasks[operations.SetUp]
	if !reported {
		return len(m.Workers) == 0 // With workers, its ComfyUI is attached and gets no packs.
	}
	return setup.Phase != operations.Ready && !setup.Failed
}
