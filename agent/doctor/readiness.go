package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/status"
)

// examinationLife is how long a check of the machines supports "Ready for class".
const examinationLife = 15 * time.Minute

// Readiness keeps a server's one list of problems. Most come from each view. Checking the machines
// takes seconds and calls outside services, so those results are kept until the next check.
type Readiness struct {
	Node *node.Node
	last atomic.Pointer[examination]
}

// examination is one check of the machines.
type examination struct {
	at      int64
	setup   string // see describeSetup
	workers []status.Worker
	faults  []status.Finding // those that the view didn't have
}

// missed reports whether a GPU is working now, but wasn't during the check.
func (e *examination) missed(w status.Worker) bool {
	return reports.Answers(w) && !slices.ContainsFunc(e.workers, func(was status.Worker) bool { return was.ID == w.ID && reports.Answers(was) })
}

func (r *Readiness) remember(e examination, w *ward) {
	known := slices.Concat(w.Attention, w.Readiness)
	for _, f := range w.found {
		same := func(p status.Problem) bool { return p.Code == f.Code && p.Subject == f.Subject && p.Level == f.Level }
		if f.Level != status.OK && !slices.ContainsFunc(known, same) {
			e.faults = append(e.faults, f)
		}
	}
	if last := r.last.Load(); last == nil || last.at <= e.at { // A later check may have finished first.
		r.last.Store(&e)
	}
}

// describeSetup changes with the servers and the settings that are checked.
func (r *Readiness) describeSetup(v *status.View) string {
	parts := []any{v.Head.Address, r.Node.Core.Machine.Operations().Renting.Settings}
	for _, n := range v.Nodes {
		if n.State == reports.StateAlive && n.Part != "" {
			parts = append(parts, n.ID)
		}
	}
	return fmt.Sprint(parts...)
}

// AddProblems sets a view's Problems and Verdict.
func (r *Readiness) AddProblems(v *status.View) {
	w, e := &ward{View: *v, node: r.Node}, cmp.Or(r.last.Load(), &examination{})
	for _, f := range e.faults {
		if f.Node == "" || slices.ContainsFunc(v.Nodes, func(n status.Node) bool { return n.Name == f.Node && n.State == reports.StateAlive }) {
			w.found = append(w.found, f)
		}
	}
	outdated := v.Now-e.at > examinationLife.Milliseconds() || e.setup != r.describeSetup(v) || slices.ContainsFunc(v.Workers, e.missed)
	if outdated {
		w.notChecked = []string{allMachines}
	}
	c := w.conclude()
	v.Verdict = status.Verdict{Words: c.Words, Checked: e.at, Outdated: outdated}
	v.Problems = slices.DeleteFunc(c.Findings, func(f status.Finding) bool { return f.Level == status.OK })
}

// conclude adds the problems that can be found without asking a machine, and sums everything up.
func (w *ward) conclude() status.Checkup {
	w.isolation()
	w.quotas()
	w.rehearsed()
	w.attention()
	return sum(w.found, workshopReady, workshopNotReady, w.notChecked...)
}
