package dashboard

import (
	"slices"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

var checklistStages = []struct {
	name  string
	steps []string
}{
	{"video", []string{"templates", "huggingface", "civitai", "gpu", "models", "rehearsal"}},
	{"class", []string{"course", "zone", "people", "timetable"}},
	{"safety", []string{"backups", "drill", "notifications", "standby"}},
}

// prerequisites leaves out "models", because some of its problems only clear once a GPU is online.
var prerequisites = map[string][]string{
	"rehearsal": {"templates", "huggingface", "civitai", "gpu"},
	"timetable": {"gpu", "zone"},
	"drill":     {"backups"},
}

// imageToVideoTemplate uses the same models as LTX-2's distilled text-to-video template.
const imageToVideoTemplate = "video_ltx2_i2v_distilled"

// checklist derives the setup checklist from a view whose problems haven't been merged yet. A model
// site only has a step if its token is needed or saved.
func checklist(v *status.View) (steps []status.ChecklistStep) {
	problems := slices.Concat(v.Attention, unfinishedSteps(v), v.Readiness)
	noBackupsWanted := slices.ContainsFunc(v.Readiness, func(p status.Problem) bool { return condition.NoBackups.Is(p) && p.Level == status.ToDo })
	for _, stage := range checklistStages {
		for _, step := range condition.Checklist(stage.steps, problems) {
			step.Stage, step.Needs = stage.name, missingPrerequisite(step.Key, steps)
			step.Optional = step.Key == "notifications" || step.Key == "standby" || noBackupsWanted && stage.name == "safety"
			if step.Key == "templates" && !v.Head.PaidClass && !slices.ContainsFunc(v.Templates, coversImageToVideo) {
				step.Offer = imageToVideoTemplate
			}
			if step.Key == "backups" && len(v.Backups) > 0 && !slices.ContainsFunc(v.Backups, func(b status.Backup) bool { return !b.SameDisk }) {
				step.Notice = "Your backups are on the same disk as the workshop, so a disk failure would destroy both. Use a bucket or another disk."
			}
			steps = append(steps, step)
		}
	}
	rehearsed := slices.ContainsFunc(steps, func(s status.ChecklistStep) bool { return s.Key == "rehearsal" && s.Done })
	return slices.DeleteFunc(steps, func(s status.ChecklistStep) bool {
		if v.Head.PaidClass && (s.Key == "gpu" || s.Key == "rehearsal") {
			return s.Done
		}
		if s.Key == "models" {
			return s.Done || isLeftToRehearsal(*s.Reason, rehearsed)
		}
		return isModelSite(s.Key) && s.Done && !connection(v, s.Key).Connected
	})
}

func missingPrerequisite(key string, earlier []status.ChecklistStep) string {
	for _, s := range earlier {
		// A warning about a model site, such as an outage, may not affect any download.
		if slices.Contains(prerequisites[key], s.Key) && !s.Done && (!isModelSite(s.Key) || s.Reason.Level == status.Fail) {
			return s.Key
		}
	}
	return ""
}

// isLeftToRehearsal reports whether a problem with models needs no step of its own, because a
// rehearsal downloads and checks them.
func isLeftToRehearsal(p status.Problem, rehearsed bool) bool {
	if condition.TemplateModelsMissing.Is(p) || condition.TemplateModelsQueued.Is(p) {
		return !rehearsed
	}
	return p.Level == status.ToDo || condition.TemplatesUnchecked.Is(p)
}

// coversImageToVideo also counts the offered template if the instructor has hidden it.
func coversImageToVideo(t status.Template) bool {
	return t.Name == imageToVideoTemplate || t.InCourse() && t.Makes == templates.MakesVideo && t.LoadsImage
}

func unfinishedSteps(v *status.View) (out []status.Problem) {
	require := func(done bool, kind *condition.Kind, args condition.Args) {
		if !done {
			out = append(out, kind.New(args))
		}
	}
	course, hasGPU := v.Head.Course, v.Head.PaidClass || slices.ContainsFunc(v.Workers, isUsableGPU)
	require(course != nil && course.Title != "", condition.CourseToDo, condition.Args{})
	require(v.Head.TimeZone != "", condition.TimeZoneToDo, condition.Args{})
	require(slices.ContainsFunc(v.People, status.Person.IsNamedParticipant), condition.PeopleToDo, condition.Args{})
	require(slices.ContainsFunc(v.Templates, status.Template.InCourse), condition.TemplatesToDo, condition.Args{})
	if v.Head.Renting {
		require(hasGPU || !isBroken(connection(v, "verda")), condition.GPUToDo, condition.Args{Value: "the Verda connection isn't working"})
	} else {
		require(hasGPU, condition.GPUToDo, condition.Args{Value: "renting is off"})
	}
	require(course != nil && course.Scheduled, condition.TimetableToDo, condition.Args{})
	require(isSetUp(connection(v, "notifications")), condition.NotificationsToDo, condition.Args{Name: "notifications"})
	require(len(v.Standbys) > 0, condition.StandbyToDo, condition.Args{})
	return out
}

func isUsableGPU(w status.Worker) bool {
	return w.State != reports.WorkerSetUp && (reports.Answers(w) || reports.Starts(w))
}
