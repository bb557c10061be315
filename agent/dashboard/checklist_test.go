package dashboard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func completedSetup() status.View {
	return status.View{
		Now:       2,
		Head:      status.Head{Course: &status.Course{Title: "Film", Scheduled: true}, TimeZone: "UTC", Renting: true},
		People:    []status.Person{{Name: "user001", Title: "Mara"}, {Name: "admin", Title: "admin", Instructor: true}},
		Templates: []status.Template{{Name: "rain", Source: "added"}},
		Standbys:  []status.StandbyServer{{Name: "mac"}},
		Backups:   []status.Backup{{Node: "mello", Place: "/backup", Made: 1, Proven: 1}},
		Connections: []status.Connection{
			{Name: "backups", Connected: true}, {Name: "huggingface", Connected: true}, {Name: "verda", Connected: true}, {Name: "notifications", Connected: true},
		},
	}
}

func TestChecklistWarnsWhileEveryBackupIsOnTheWorkshopsDisk(t *testing.T) {
	same, other := status.Backup{Made: 1, SameDisk: true}, status.Backup{Made: 1}
	for _, c := range []struct {
		backups []status.Backup
		want    bool
	}{{nil, false}, {[]status.Backup{same}, true}, {[]status.Backup{other}, false}, {[]status.Backup{same, other}, false}} {
		v := completedSetup()
		v.Backups = c.backups
		for _, step := range checklist(&v) {
			if strings.Contains(step.Notice, "same disk") != (c.want && step.Key == "backups") {
				t.Errorf("%+v: step %s says %q", c.backups, step.Key, step.Notice)
			}
		}
	}
}

func TestChecklistSaysWhyEachStepIsOpen(t *testing.T) {
	const backups, token, verda, notifications = 0, 1, 2, 3
	const noTemplates, noDrill = "templates:templates-todo rehearsal:templates-todo", " drill:restore-test-todo"
	for i, c := range []struct {
		undo func(*status.View)
		want string
	}{
		{func(*status.View) {}, ""},
		{func(v *status.View) { v.Head.Course = &status.Course{} }, "course:course-todo timetable:timetable-todo"},
		{func(v *status.View) { v.Head.TimeZone = "" }, "zone:time-zone-todo"},
		{func(v *status.View) { v.People[0].Title = "user001" }, "people:people-todo"},
		{func(v *status.View) { v.Templates[0].Source = "example" }, noTemplates},
		{func(v *status.View) { v.Templates[0].Hidden = true }, noTemplates},
		{func(v *status.View) { v.Head.Renting, v.Workers = false, []status.Worker{{State: reports.WorkerSetUp}} }, "gpu:gpu-todo"},
		{func(v *status.View) { v.Head.Renting, v.Workers = false, []status.Worker{{State: "idle"}} }, ""},
		{func(v *status.View) { v.Head.Renting, v.Head.PaidClass = false, true }, ""},
		{func(v *status.View) { v.Connections[verda].Failure = "No." }, "gpu:gpu-todo"},
		{func(v *status.View) {
			v.Connections[verda].Failure, v.Connections[verda].Rejected, v.Workers = "No.", true, []status.Worker{{State: "idle"}}
		}, "gpu:verda-rejected"},
		{func(v *status.View) { v.Connections[token].Failure = "No." }, "huggingface:connection-failed"},
		{func(v *status.View) { v.Connections[token].Failure, v.Connections[token].Rejected = "No.", true }, "huggingface:token-rejected"},
		{func(v *status.View) { v.Connections[token].Failure, v.Connections[token].Override = "No.", "HF_TOKEN" }, ""},
		{func(v *status.View) { v.Connections[notifications].Connected = false }, "notifications:notifications-todo"},
		{func(v *status.View) { v.Connections[notifications].Problem = "No." }, "notifications:connection-unreadable"},
		{func(v *status.View) { v.Connections[backups].Failure = "No." }, "backups:backup-location-failed" + noDrill},
		{func(v *status.View) { v.Backups[0].Problem = "no access" }, "backups:backup-failing drill:backup-failing"},
		{func(v *status.View) { v.Backups = nil }, "backups:no-backups" + noDrill},
		{func(v *status.View) { v.Backups[0].Made = 0 }, "backups:no-backup-yet" + noDrill},
		{func(v *status.View) { v.Backups[0].Offline, v.Backups[0].Problem = true, "offline" }, "backups:backup-server-offline" + noDrill},
		{func(v *status.View) { v.Backups[0].Proven = 0 }, "drill:restore-untested"},
		{func(v *status.View) { v.Backups[0].ChangedSinceTest = status.KitChanged }, "drill:restore-kit-changed"},
		{func(v *status.View) { v.Backups[0].ChangedSinceTest = status.TargetChanged }, "drill:restore-target-changed"},
		{func(v *status.View) { v.Now += restoreTestLife.Milliseconds() }, "drill:restore-test-old"},
	} {
		v := completedSetup()
		c.undo(&v)
		new(Core).addConnections(&v)
		var open []string
		for _, step := range checklist(&v) {
			if step.Key == "civitai" {
				t.Errorf("case %d has a step for a site that isn't used", i)
			}
			if !step.Done {
				open = append(open, fmt.Sprintf("%s:%s", step.Key, step.Reason.Code))
			}
		}
		if got := strings.Join(open, " "); got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}

func stepOf(v status.View, key string) status.ChecklistStep {
	for _, step := range checklist(&v) {
		if step.Key == key {
			return step
		}
	}
	return status.ChecklistStep{}
}

func setupWith(kinds ...*condition.Kind) status.View {
	v := completedSetup()
	for _, kind := range kinds {
		v.Readiness = append(v.Readiness, kind.New(condition.Args{Name: "huggingface"}))
	}
	return v
}

func TestStepsNameTheirFirstMissingPrerequisite(t *testing.T) {
	for i, c := range []struct {
		view       status.View
		step, want string
	}{
		{setupWith(condition.GPUToDo, condition.TemplatesToDo), "rehearsal", "templates"},
		{setupWith(condition.GPUToDo, condition.TokenRejected), "rehearsal", "huggingface"},
		{setupWith(condition.GPUToDo), "rehearsal", "gpu"},
		{setupWith(condition.ConnectionFailed, condition.TemplateNodesMissing), "rehearsal", ""},
		{setupWith(condition.TimeZoneToDo), "timetable", "zone"},
	} {
		if got := stepOf(c.view, c.step).Needs; got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}

func TestModelsOnlyHaveAStepIfTheRehearsalWontSeeToThem(t *testing.T) {
	for i, c := range []struct {
		view status.View
		want bool
	}{
		{setupWith(), false},
		{setupWith(condition.TemplatesUnchecked), false},
		{setupWith(condition.TemplateModelsQueued, condition.RehearsalRunning), false},
		{setupWith(condition.TemplateModelsMissing), true},
		{setupWith(condition.TemplateNodesMissing, condition.RehearsalMissing), true},
	} {
		if step := stepOf(c.view, "models"); (step.Key != "") != c.want {
			t.Errorf("case %d: got %+v", i, step)
		}
	}
}

func TestImageToVideoIsOfferedUntilTheCourseHasIt(t *testing.T) {
	for want, all := range map[string][]status.Template{
		imageToVideoTemplate: {{Makes: "video"}, {Makes: "image", LoadsImage: true}, {Makes: "video", LoadsImage: true, Hidden: true}},
		"":                   {{Makes: "video", LoadsImage: true}, {Name: imageToVideoTemplate, Hidden: true}},
	} {
		for _, template := range all {
			if got := stepOf(status.View{Templates: []status.Template{template}}, "templates").Offer; got != want {
				t.Errorf("%+v: got %q, want %q", template, got, want)
			}
		}
	}
}
