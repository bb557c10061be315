package dashboard

import (
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

var checklistSteps = []string{
	"course", "zone", "people", "templates", "huggingface", "civitai", "gpu", "models", "rehearsal", "timetable", "backups", "drill", "notifications",
}

// checklist derives the setup checklist from a view whose problems haven't been merged yet. A model
// site only has a step if its token is needed or saved.
func checklist(v *status.View) []status.ChecklistStep {
	steps := condition.Checklist(checklistSteps, slices.Concat(v.Attention, unfinishedSteps(v), v.Readiness))
	return slices.DeleteFunc(steps, func(s status.ChecklistStep) bool {
		return isModelSite(s.Key) && s.Done && !connection(v, s.Key).Connected
	})
}

func unfinishedSteps(v *status.View) (out []status.Problem) {
	require := func(done bool, kind *condition.Kind, args condition.Args) {
		if !done {
			out = append(out, kind.New(args))
		}
	}
	course, hasGPU := v.Head.Course, slices.ContainsFunc(v.Workers, isUsableGPU)
	require(course != nil && course.Title != "", condition.CourseToDo, condition.Args{})
	require(v.Head.TimeZone != "", condition.TimeZoneToDo, condition.Args{})
	require(slices.ContainsFunc(v.People, isNamedParticipant), condition.PeopleToDo, condition.Args{})
	require(slices.ContainsFunc(v.Templates, isCourseTemplate), condition.TemplatesToDo, condition.Args{})
	if v.Head.Renting {
		require(hasGPU || !isBroken(connection(v, "verda")), condition.GPUToDo, condition.Args{Value: "the Verda connection isn't working"})
	} else {
		require(hasGPU, condition.GPUToDo, condition.Args{Value: "renting is off"})
	}
	require(course != nil && course.Scheduled, condition.TimetableToDo, condition.Args{})
	require(isSetUp(connection(v, "notifications")), condition.NotificationsToDo, condition.Args{Name: "notifications"})
	return out
}

// numberedAccount matches a new workshop's accounts, which belong to nobody yet.
var numberedAccount = regexp.MustCompile(`\d{3}$`)

func isNamedParticipant(p status.Person) bool {
	return !p.Instructor && (p.Title != string(p.Name) || !numberedAccount.MatchString(p.Title))
}

func isCourseTemplate(t status.Template) bool { return t.Source != "example" && !t.Hidden }

func isUsableGPU(w status.Worker) bool {
	return w.State != reports.WorkerSetUp && (reports.Answers(w) || reports.Starts(w))
}
