// Package world is what the leader's desks work with: the tables, and the GPU machines as they are now. It
// promises that an edit is made anew when another came between. It refuses to know the network.
package world

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// World is the same for all desks.
type World struct {
	*state.Machine
	Propose  cluster.Proposer
	Machines func() []Machine // with the role gpu, that have not left
	// WakeDeployment is the Verda deployment that --wake starts, if any. Its replicas are metered
	// from Verda's list, and its minimum replica count is raised while they have jobs.
	WakeDeployment string
	// FullDisks names the servers whose full disks hold the queue, or returns "". It may be nil.
	FullDisks func() string
	// PaidClass reports whether the course's templates need no GPU. It may be nil.
	PaidClass func() bool
}

// Operations returns the stored table, with Timetable.NoGPU set.
func (w *World) Operations() operations.Table {
	t := w.Machine.Operations()
	t.Timetable.NoGPU = w.PaidClass != nil && w.PaidClass()
	return t
}

// Machine is one as the leader knows it.
type Machine struct {
	state.Node
	Here    bool
	Stopped bool  // its agent said that it was stopping
	Seen    int64 // when it last reported
	Workers []status.Worker
	Bill    *reports.Bill
	Report  operations.Report // without Tasks unless it is here and starts ComfyUI itself
	Replica bool              // it is a serverless container
	// ResultsWaiting is since when its finished results have waited for disk space, or 0.
	ResultsWaiting int64
	DiskFull       bool // its own disk
	Host           Host
	// ClockDisputed is set if its clock is behind the leader's, and either may be wrong.
	ClockDisputed bool
}

// GPUs returns its workers, except those that are reserved for paid services.
func (m Machine) GPUs() []status.Worker { return reports.GPUs(m.PaidOnly, m.Workers) }

// NoGPU reports whether all of a machine's workers are reserved for paid services.
func (w *World) NoGPU(m Machine) bool { return reports.NoGPU(m.ID, m.PaidOnly, m.Workers, w.Models) }

// Ready are its GPUs that take jobs.
func (m Machine) Ready() []status.Worker {
	return slices.DeleteFunc(m.GPUs(), func(w status.Worker) bool { return !m.Here || m.Drain != nil || !reports.Answers(w) })
}

// Available are its ready workers or, if it has none, those whose ComfyUI is starting.
func (m Machine) Available() []status.Worker {
	if ready := m.Ready(); len(ready) > 0 || !m.Here || m.Drain != nil {
		return ready
	}
	return slices.DeleteFunc(m.GPUs(), func(w status.Worker) bool { return !reports.AtHand(w, time.Now()) })
}

// Now is in milliseconds since 1970.
func Now() int64 { return cluster.Now().UnixMilli() }

// Commit proposes a command under the actor of ctx.
func (w *World) Commit(ctx context.Context, cmd cluster.Command) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	return cluster.Commit(ctx, w.Propose, cmd)
}

// Edit commits what change makes of the table, unless that is nil or an error.
func (w *World) Edit(ctx context.Context, change func(operations.Table) (cluster.Command, error)) (err error) {
	for range 5 {
		cmd, refusal := change(w.Operations())
		if cmd == nil || refusal != nil {
			return refusal
		}
		if err = w.Commit(ctx, cmd); cluster.CodeOf(err) != cluster.Conflict {
			break
		}
	}
	return err
}

// EditSoftware is Edit of a copy of the software.
func (w *World) EditSoftware(ctx context.Context, deed operations.Deed, name string, change func(*operations.Software) error) error {
	return w.Edit(ctx, func(t operations.Table) (cluster.Command, error) {
		s := t.Software.Clone()
		if err := change(&s); err != nil || reflect.DeepEqual(s, t.Software) {
			return nil, err
		}
		return &operations.SetSoftware{Software: s, Deed: deed, Name: name}, nil
	})
}

// Job is a row of the queue.
func (w *World) Job(id jobs.ID) (j jobs.Job, ok bool) {
	w.Jobs(func(t *jobs.Table) { j, ok = t.Job(id) })
	return j, ok
}

// Unknown refuses an order.
func Unknown(o status.Order) error {
	return cluster.Errorf(cluster.Invalid, "unknown action %.40q", o.Verb)
}
