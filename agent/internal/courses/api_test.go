package courses

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestDatesAreInTheWorkshopsTimeZone(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.do(&state.SetOption{Key: state.OptionTimeZone, Value: "Pacific/Kiritimati"}) // UTC+14
	w.must(w.api.Edit(w.ctx, Changes{Title: new("Film"), Start: new("18 Jan 2027")}))
	info := w.must(w.api.Edit(w.ctx, Changes{End: new("2027-02-05")}))
	if want := (status.Course{Title: "Film", Start: "2027-01-18", End: "2027-02-05", Shape: "16:9", FPS: 24, FirstPage: "film"}); info.Course != want {
		t.Errorf("got %+v", info.Course)
	}
	midnight := time.Date(2027, 2, 5, 10, 0, 0, 0, time.UTC)
	if early, late := Problems(w.machine, &info.Course, midnight.Add(-time.Second)), Problems(w.machine, &info.Course, midnight); len(early) != 0 || len(late) != 1 {
		t.Errorf("reminders on the last day: %v; after it: %v", early, late)
	}
	if _, err := w.api.Edit(w.ctx, Changes{Title: new("Other"), End: new("soon")}); cluster.CodeOf(err) != cluster.Invalid || w.info().Title != "Film" {
		t.Errorf("an invalid date: %v", err)
	}

	for _, lastDay := range []string{"", "yesterday", "2999-01-01"} {
		if _, err := w.api.End(w.ctx, Ending{LastDay: lastDay}); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("last day %q: %v", lastDay, err)
		}
	}
	day := time.Now().UTC().AddDate(0, 0, 7).Truncate(24 * time.Hour)
	info = w.must(w.api.End(w.ctx, Ending{LastDay: day.Format(time.DateOnly)}))
	if until := w.machine.Course().Ending.Until; info.LastDay != day.Format(time.DateOnly) || until != day.Add(10*time.Hour).UnixMilli() {
		t.Errorf("access ends on %s, at %v", info.LastDay, time.UnixMilli(until).UTC())
	}

	w.api.Server = withTargets{w.api.Server, nil}
	info = w.info()
	if p := Problems(w.machine, &info.Course, time.Now()); len(p) != 1 || !condition.ArchiveNeedsBackups.Is(p[0]) || !strings.Contains(p[0].What, "no backup target") {
		t.Errorf("without a backup target: %+v", p)
	}
	w.api.Server = withTargets{w.api.Server, []status.Backup{{Problem: "no response", Offline: true}}}
	if info = w.must(w.api.End(w.ctx, Ending{Now: true})); info.Problem != "no response" {
		t.Errorf("with the backup server offline: %+v", info.Course)
	}
}

func TestEndingLeavesNothingThatNeedsAGPU(t *testing.T) {
	t.Parallel()
	w := open(t)
	in := func(hours int) int64 { return time.Now().Add(time.Duration(hours) * time.Hour).UnixMilli() }
	steps := []operations.Step{
		{ID: 1, At: in(-1), Do: operations.WarmUp, Done: true},
		{ID: 2, At: in(1), Do: operations.End},
		{ID: 3, At: in(24), Do: operations.WarmUp},
		{ID: 4, At: in(30), Do: operations.End},
	}
	running := jobs.Lease{Job: submit("ann", "running").ID, Worker: "gpu/0", Epoch: 1}
	overnight, night := &dailies.Ask{Wish: dailies.Wish{Job: *submit("ann", "overnight")}}, &dailies.SetNight{Plan: dailies.Plan{Until: in(8)}}
	w.do(
		&operations.SetTimetable{Timetable: operations.Timetable{Steps: steps}}, overnight, night,
		submit("ann", "running"), &jobs.Assign{Lease: running}, &jobs.Started{Lease: running}, submit("ann", "waiting"), submit("instructor", "demo"),
	)
	w.must(w.api.End(w.ctx, Ending{Now: true}))
	if len(w.archiver.dueArchive()) > 0 {
		t.Error("archiving began while a job could still deliver a result")
	}
	w.do(&jobs.Requeue{Lease: running})

	_, now := w.machine.Applied()
	w.machine.Dailies(func(d *dailies.Table, j *jobs.Table) {
		if j.Remaining("ann") != 0 || j.Remaining("instructor") != 1 || d.Night(now).Open(now) {
			t.Errorf("jobs: %+v, night: %+v", j.Count(), d.Night(now))
		}
	})
	timetable := w.machine.Operations().Timetable
	if classes := timetable.Classes(); len(classes) != 1 || classes[0].Until > now {
		t.Errorf("classes: %+v", classes)
	}
	for _, cmd := range []cluster.Command{
		submit("ann", "late"), overnight, &dailies.Begin{ID: overnight.Job.ID, Try: 1}, night,
		&operations.SetTimetable{Timetable: operations.Timetable{Revision: timetable.Revision, Steps: steps}},
	} {
		if err := cluster.Commit(w.ctx, w.propose, cmd); !strings.Contains(cluster.MessageOf(err), "course has ended") {
			t.Errorf("%T: %v", cmd, err)
		}
	}
	w.do(submit("instructor", "preparation"))

	w.must(w.api.Reopen(w.ctx, struct{}{}))
	w.do(submit("ann", "again"), &dailies.Begin{ID: overnight.Job.ID, Try: 1})
	if classes := w.machine.Operations().Timetable.Classes(); !slices.Contains(classes, operations.Class{From: steps[2].At, Until: steps[3].At}) {
		t.Errorf("tomorrow's class wasn't put back: %+v", classes)
	}
}

func TestDryRunChecksTheDateWithoutEndingTheCourse(t *testing.T) {
	w := open(t)
	for day, valid := range map[string]bool{"banana": false, "yesterday": false, "tomorrow": true} {
		if _, err := w.api.End(w.ctx, Ending{LastDay: day, DryRun: true}); (err == nil) != valid || w.info().Ended != 0 {
			t.Errorf("%s: %v, ended at %d", day, err, w.info().Ended)
		}
	}
}

func TestClassesOutsideTheCourseDoNotCountAsScheduled(t *testing.T) {
	t.Parallel()
	w := open(t)
	start := time.Date(2099, 1, 5, 9, 0, 0, 0, time.UTC)
	w.do(&operations.SetTimetable{Timetable: operations.Timetable{Steps: []operations.Step{
		{ID: 1, At: start.UnixMilli(), Do: operations.WarmUp, N: 1}, {ID: 2, At: start.Add(time.Hour).UnixMilli(), Do: operations.End},
	}}})
	for date, want := range map[string]bool{"2099-01-05": true, "2099-01-19": false, "": true} {
		if got := w.must(w.api.Edit(w.ctx, Changes{Start: &date})).Scheduled; got != want {
			t.Errorf("a course from %q: scheduled=%t", date, got)
		}
	}
}
