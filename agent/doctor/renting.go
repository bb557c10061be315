package doctor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/operator"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	checkRenting = condition.CheckRenting
	checkCourse  = "course"
)

// startDryRun asks the leader whether machines could be rented, while the other checks run. The
// function that it returns waits for the answer and adds it to the findings.
func (w *ward) startDryRun(ctx context.Context) (finish func()) {
	if s := w.node.Core.Machine.Operations().Renting.Settings; !s.On || s.Deployment != "" {
		return func() {}
	}
	answer := make(chan func(), 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, within+4*time.Second)
		defer cancel()
		summary, problems, err := operator.DryRun(ctx, w.node)
		course, unknown := operator.EstimateCourse(ctx, w.node)
		answer <- func() {
			w.noteDryRun(summary, problems, cmp.Or(err, unknown))
			if course != nil && !course.Short { // which is a warning already
				w.note(status.OK, checkCourse, "", course.Summary+" "+course.Detail, "")
			}
		}
	}()
	return func() { (<-answer)() }
}

func (w *ward) noteDryRun(summary string, problems []status.Problem, err error) {
	if err != nil {
		what := "could not check whether machines can be rented: " + life.Sentence(err)
		w.found = append(w.found, condition.Finding(condition.DryRunUnfinished.New(condition.Args{Detail: what})))
		return
	}
	// The dashboard's warnings are from an earlier dry run.
	w.Attention = slices.DeleteFunc(slices.Clone(w.Attention), operator.IsFromDryRun)
	for _, p := range problems {
		f := condition.Finding(p)
		f.Check = checkRenting // An older leader sends no kind.
		w.found = append(w.found, f)
	}
	if len(problems) == 0 && summary != "" {
		w.note(status.OK, checkRenting, "", summary, "")
	}
}
