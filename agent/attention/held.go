package attention

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// heldUp says what people hold up, and what is on one machine only.
func (f Facts) heldUp(seen status.View) (out []status.Problem) {
	for _, p := range seen.Head.Pauses {
		out = append(out, pauseProblem(p, seen))
	}
	for _, n := range seen.Nodes {
		// The budget has its own warning, and renting releases machines as planned.
		if n.Drained != "" && n.Drained != status.DrainedByBudget && !f.isReleased(n) {
			out = append(out, machinePaused(n.Name, n.Drained))
		}
	}
	single := 0
	for _, j := range seen.Queue {
		if j.Copies == 1 {
			single++
		}
	}
	if single > 0 {
		detail := english.Plural(single, "queued job is", "queued jobs are") + " stored on only one machine because no other server has caught up"
		out = append(out, condition.JobsAtRisk.New(condition.Args{Value: english.Plural(single, "job", ""), Detail: detail}))
	}
	return out
}

func machinePaused(node, actor string) status.Problem {
	detail := fmt.Sprintf("machine %s was paused by %s and is not accepting new jobs", node, actor)
	return condition.MachinePaused.New(condition.Args{Node: node, Value: actor, Detail: detail})
}

// pauseProblem describes a pause of the queue, a person or a GPU.
func pauseProblem(p status.Pause, seen status.View) status.Problem {
	a := condition.Args{Value: p.Actor, Since: p.At}
	if p.Why != "" {
		a.Value += ": " + p.Why
	}
	kind, subject := condition.QueuePaused, "the queue is"
	switch scope, name, _ := strings.Cut(p.Scope, "/"); scope {
	case "user":
		kind, subject, a.User = condition.PersonPaused, "jobs from "+name+" are", cluster.User(name)
		if i := slices.IndexFunc(seen.People, func(p status.Person) bool { return p.Name == a.User }); i >= 0 {
			a.Label = seen.People[i].Title
		}
	case "worker":
		kind, subject, a.Worker = condition.GPUPaused, "GPU "+name+" is", cluster.WorkerID(name)
		a.Label = gpu(seen.Workers, a.Worker)
	}
	a.Detail = subject + " paused by " + a.Value
	return kind.New(a)
}
