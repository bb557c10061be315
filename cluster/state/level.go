package state

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// The kinds of agreement between builds and replicas.
const (
	KindSetLevel   cluster.Kind = 2
	KindCheckpoint cluster.Kind = 3
)

// SetLevel agrees on a set of commands that everybody can apply. It is
// proposed when every member of the log, alive or not, has recorded that it
// can; a build that cannot stops applying here.
type SetLevel struct {
	Level uint32 `cbor:"1,keyasint"`
}

// Checkpoint says what the leader's state was at a boundary. A replica whose
// state was another one then stops and fetches the state anew.
type Checkpoint struct {
	Boundary uint64 `cbor:"1,keyasint"` // see CheckpointEvery
	Digest   uint64 `cbor:"2,keyasint"`
}

// Kind of SetLevel.
func (SetLevel) Kind() cluster.Kind { return KindSetLevel }

// Kind of Checkpoint.
func (Checkpoint) Kind() cluster.Kind { return KindCheckpoint }

// CheckpointEvery is how many entries lie between two boundaries. Boundary n
// is the state before the first entry whose index is n*CheckpointEvery or more.
const CheckpointEvery = 1000

// Level is the agreed level: nothing above it may be proposed.
func (m *Machine) Level() uint32 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.level
}

// Permits reports whether a command may be proposed now.
func (m *Machine) Permits(k cluster.Kind) error {
	since, have := Since(k), m.Level()
	if since <= have {
		return nil
	}
	for _, n := range m.Nodes() {
		if n.Core() && n.Left == 0 && n.Level < since {
			return cluster.Errorf(cluster.Conflict, "This requires a newer version of ComfyuME. Upgrade %s, which is running %s. To check each machine's version, %s", n.Name, n.Version, cure.SeeNodes.Say())
		}
	}
	return errAgreeing
}

// Beginning is why a workshop that has just been formed takes no work yet, else "": below its level a job
// would lose what only later levels keep.
func (m *Machine) Beginning() string {
	if m.Level() > 1 || !errors.Is(m.Permits(KindSetClass), errAgreeing) {
		return ""
	}
	return "the workshop is still being created"
}

var errAgreeing = cluster.Errorf(cluster.Unavailable, "The servers are still negotiating the data format. Try again in a moment.")

// Agreed waits until a command may be proposed, which takes a moment in a workshop that has just
// begun or was just updated. It does not wait for a node that must be updated first, and 10 s at most.
func (m *Machine) Agreed(ctx context.Context, k cluster.Kind) error {
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		index, _ := m.Applied()
		err := m.Permits(k)
		if !errors.Is(err, errAgreeing) || m.Await(soon, index+1) != nil {
			return err
		}
	}
}

// Fit is the command as it may be proposed now: without what the agreed level
// does not know.
func (m *Machine) Fit(cmd cluster.Command) cluster.Command {
	r, level := m.kinds[cmd.Kind()], m.Level()
	if r == nil {
		return cmd
	}
	for _, f := range r.forms {
		if level < f.below {
			cmd = f.of(cmd)
		}
	}
	return cmd
}

// setJobRules tells the job table about the rules that depend on the level.
func (m *Machine) setJobRules() {
	m.jobs.Spelled(m.level < codes)
	m.jobs.AcceptLateResults(m.level >= 17)
	m.jobs.AcceptYieldedResults(m.level >= 18)
	m.jobs.KeepCancelledBodies(m.level >= 19)
}

// planLevel checks a SetLevel or a Checkpoint.
func planLevel(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	ch.Tables["state"] = m.index // it is never refused
	switch c := cmd.(type) {
	case *SetLevel:
		if c.Level <= m.level {
			return func() any { return nil }, nil
		}
		return func() any {
			m.level = c.Level
			for _, p := range m.people.People() {
				m.collect(jobs.ID{User: p.Name}) // what stood here before there were takes
			}
			m.setJobRules()
			if c.Level > Level {
				m.halt(fmt.Errorf("the workshop uses data format %d, but this version only supports up to format %d; upgrade this server", c.Level, Level))
			}
			return nil
		}, nil
	case *Checkpoint:
		return func() any { m.compare(c); return nil }, nil
	}
	return nil, nil
}

// halt stops applying. The lock is held.
func (m *Machine) halt(why error) {
	m.halted = why
	m.log.Error("stopped applying the log", "index", m.index, "err", why)
}

// mark is the state's digest at a boundary.
type mark struct {
	boundary, digest uint64
}

// crossed takes the state's digest when an entry is the first behind a
// boundary. The lock is held, the entry not applied.
func (m *Machine) crossed(index uint64) {
	if n := index / CheckpointEvery; n > m.index/CheckpointEvery {
		m.marked = mark{n, m.digest()}
	}
}

// compare looks whether this replica was what the leader was. One that began
// from a snapshot behind the boundary cannot tell.
func (m *Machine) compare(c *Checkpoint) {
	m.checked = max(m.checked, c.Boundary)
	if m.marked.boundary == c.Boundary && m.marked.digest != c.Digest {
		m.halt(cluster.Errorf(cluster.Stale, "this server's workshop data differs from the leader's (checkpoint %d: checksums %x and %x); downloading a fresh copy", c.Boundary, m.marked.digest, c.Digest))
	}
}

// Due returns the checkpoint that the leader should propose, if one is due.
func (m *Machine) Due() (Checkpoint, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	due := m.marked.boundary > m.checked
	return Checkpoint{Boundary: m.marked.boundary, Digest: m.marked.digest}, due
}
