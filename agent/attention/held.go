package attention

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// pauseAll is the scope of a pause that holds for everybody.
const pauseAll = "all"

// heldUp says what people hold up, and what is on one machine only.
func heldUp(seen status.View) (out []status.Problem) {
	for _, p := range seen.Head.Pauses {
		what, do := fmt.Sprintf("%s paused by %s", pausedSubject(p.Scope), p.Actor), cure.ResumeScope.Say(p.Scope)
		if p.Scope == pauseAll {
			what, do = "the queue is paused by "+p.Actor, cure.Resume.Say()
		}
		if p.Why != "" {
			what += ": " + p.Why
		}
		out = append(out, status.Problem{Level: status.Warn, What: what, Short: paused(p.Scope, seen), Cure: do, Since: p.At})
	}
	for _, n := range seen.Nodes {
		if n.Drained != "" && n.Drained != status.DrainedByBudget { // the budget has its own warning, and would drain it again
			out = append(out, status.Problem{Level: status.Warn, What: fmt.Sprintf("machine %s was paused by %s and is not accepting new jobs", n.Name, n.Drained), Short: "New jobs paused on " + n.Name, Cure: cure.Undrain.Say(n.Name)})
		}
	}
	single := 0
	for _, j := range seen.Queue {
		if j.Copies == 1 {
			single++
		}
	}
	if single > 0 {
		out = append(out, status.Problem{
			Level: status.Warn, What: english.Plural(single, "queued job is", "queued jobs are") + " stored on only one machine because no other server has caught up",
			Short: english.Plural(single, "job", "") + " not replicated", Cure: cure.CheckReplicas.Say(),
		})
	}
	return out
}

// pausedSubject returns the subject and verb of a sentence about a paused user or worker.
func pausedSubject(scope string) string {
	if user, ok := strings.CutPrefix(scope, "user/"); ok {
		return "jobs from " + user + " are"
	}
	return "GPU " + strings.TrimPrefix(scope, "worker/") + " is"
}

// paused is who or what a pause holds up, by the names that people use.
func paused(scope string, seen status.View) string {
	kind, name, _ := strings.Cut(scope, "/")
	switch kind {
	case "user":
		if i := slices.IndexFunc(seen.People, func(p status.Person) bool { return string(p.Name) == name }); i >= 0 {
			name = seen.People[i].Title
		}
	case "worker":
		name = gpu(seen.Workers, cluster.WorkerID(name))
	default:
		name = "Queue"
	}
	return name + " paused"
}
