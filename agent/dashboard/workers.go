package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// workers joins what the nodes report of their workers with the catalogue.
func (v *Core) workers(all []reports.Heard) []status.Worker {
	var live []status.Worker
	left := func(id cluster.NodeID) bool { n, ok := v.Node.Core.Machine.Node(id); return ok && n.Left > 0 }
	for _, h := range all {
		// A machine's reservation ends when it leaves, so its last report would list GPUs.
		if n, _ := v.Node.Core.Machine.Node(h.Member.ID); n.Left > 0 && (n.PaidServices || v.Now().Sub(h.At) > reports.Fresh) {
			continue
		}
		for _, w := range h.Workers {
			w.Node = h.Member.Name
			if v.Now().Sub(h.At) > reports.Fresh {
				w.State, w.Since, w.Job, w.Percent, w.Detail = reports.WorkerSilent, h.At.UnixMilli(), nil, -1, "its machine is not responding"
				if w.Stage = (jobs.Stage{}); !h.Ended.IsZero() {
					w.Detail = "its machine was stopped"
				}
			}
			live = append(live, w)
		}
	}
	// The names are looked up outside: asked for the table again while it is being
	// read, this would wait behind an entry that waits for this.
	var known []models.Worker
	v.Node.Core.Machine.Models(func(t *models.Table) { known = t.Workers() })
	for _, w := range known {
		i := slices.IndexFunc(live, func(l status.Worker) bool { return l.ID == w.ID })
		switch {
		case i < 0 && (left(w.Node) || models.EnvironmentOf(w.ID) >= 0):
			continue
		case i < 0:
			live = append(live, status.Worker{ID: w.ID, Node: v.name(w.Node), State: reports.WorkerGone, Since: w.Changed, Percent: -1, Detail: "no longer connected"})
			i = len(live) - 1
		}
		live[i].ComfyUI, live[i].Device, live[i].VRAM = cmp.Or(live[i].ComfyUI, w.Version), cmp.Or(live[i].Device, w.Device), cmp.Or(live[i].VRAM, w.VRAM)
	}
	hourAgo := v.Now().Add(-time.Hour).UnixMilli()
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) {
		for i := range live {
			w := &live[i]
			if w.Job != nil {
				if j, ok := t.Job(*w.Job); !ok || j.Worker != w.ID { // a word is not enough to have somebody's job
					w.Job = nil
				}
			}
			if load := t.Loaded(w.ID); load != "" {
				w.Models = policy.ModelLabels(strings.Split(load, "\n"))
			}
			n, lost := t.Swaps(w.ID, hourAgo)
			w.Swaps, w.Loading = n, int(lost/1000)
		}
	})
	slices.SortFunc(live, func(a, b status.Worker) int { return cmp.Compare(a.ID, b.ID) })
	return live
}

// called names the workers, in the order of their numbers, and says what each lacks.
func called(workers []status.Worker, names map[cluster.WorkerID]string, lacks []reports.Lack) {
	number := func(w status.Worker) (n int) {
		if _, err := fmt.Sscanf(w.Name, "GPU %d", &n); err != nil {
			return math.MaxInt // its machine is not in the table yet
		}
		return n
	}
	for i := range workers {
		w := &workers[i]
		w.Name = cmp.Or(names[w.ID], string(w.ID))
		for _, l := range lacks {
			if l.Worker == w.ID {
				w.Lacks = append(w.Lacks, l.Template+": "+l.What)
			}
		}
	}
	slices.SortStableFunc(workers, func(a, b status.Worker) int { return cmp.Compare(number(a), number(b)) })
}

// Far is how far a job is, as the worker says that has it.
func Far(workers []status.Worker, j *jobs.Job) (percent int, node string) {
	var row status.Job
	SetProgress(&row, workers, j)
	return row.Percent, row.At
}

// SetProgress fills in a running job's percentage, stage and current node from its worker's report.
func SetProgress(row *status.Job, workers []status.Worker, j *jobs.Job) {
	row.Percent, row.Stage, row.At = -1, "", ""
	if j.State == jobs.Storing { // its worker may already be reporting on the next job
		p := jobs.StoringProgress()
		row.Percent, row.Stage = p.Percent, p.Stage.Label()
		return
	}
	for _, w := range workers {
		if w.Job != nil && *w.Job == j.ID && w.ID == j.Worker {
			row.Percent, row.Stage, row.At = w.Percent, w.Stage.Label(), w.At
			return
		}
	}
}

// commandWorker asks the node of a worker to do something with it, and enters who asked.
func (v *Core) commandWorker(ctx context.Context, a workerRequest) error {
	node, err := v.nodeOf(a.Worker)
	if err != nil {
		return err
	}
	if err := gpus.Command(ctx, v.Node.Client, node, a.Worker, a.Verb, cluster.Actor(ctx)); err != nil {
		return err
	}
	return v.commit(ctx, state.Asked(a.Worker, strings.TrimSuffix(string(a.Verb), "-worker")))
}

// nodeOf finds the node that a worker is of, by what the nodes report.
func (v *Core) nodeOf(id cluster.WorkerID) (cluster.NodeID, error) {
	for _, h := range v.Node.Reports.List() {
		for _, w := range h.Workers {
			if w.ID == id {
				return h.Member.ID, nil
			}
		}
	}
	return "", cluster.Errorf(cluster.NotFound, "there is no GPU %q: %s", id, cure.SeeWorkers.Say())
}

// Printed is what a worker's ComfyUI printed last, wherever that worker is.
func (v *Core) Printed(ctx context.Context, id cluster.WorkerID, lines int) (out status.Printed, err error) {
	node, err := v.nodeOf(id)
	if err != nil {
		return out, err
	}
	return gpus.ReadLog(ctx, v.Node.Client, node, id, lines)
}

// drainWithin tells a node to give its jobs back after a while, or not to.
func (v *Core) drainWithin(ctx context.Context, n state.Node, a drainRequest) error {
	if !n.HasRole(cluster.GPU) {
		return nil
	}
	err := gpus.Drain(ctx, v.Node.Client, n.ID, a.Within, a.Verb == status.UndrainNode, cluster.Actor(ctx))
	if a.Verb == status.UndrainNode && cluster.CodeOf(err) == cluster.Unavailable {
		return nil // it is not there: it starts without
	}
	return err
}
