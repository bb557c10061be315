package capacity_test

import (
	"testing"
	"time"

	courses "github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// endClassWithJobs leaves two jobs waiting after a class that ended at 08:30.
func (w *workshop) endClassWithJobs() {
	w.t.Helper()
	w.planClass("08:10", "08:30", 1)
	w.until("08:29")
	w.tick(step)
	w.submit()
	w.submit()
	for _, g := range w.gpus {
		g.joinAt = at("08:31") // so that it takes no job in the last half minute
	}
	w.until("08:45")
	if c := w.counts(); c.Waiting != 2 {
		w.t.Fatalf("after the class: %+v", c)
	}
}

// skip lets time pass without a leader, and then runs for ten minutes.
func (w *workshop) skip(d time.Duration) {
	time.Sleep(d)
	w.leader.dead = true
	for range 20 {
		w.tick(step)
	}
}

func (w *workshop) waitingReasons() (out []string) {
	v := w.view()
	var f *policy.Forecast
	w.tables.Jobs(func(t *jobs.Table) {
		v.Jobs = t
		f = policy.Look(v)
	})
	for _, told := range w.leader.controller.Explain(f).Told {
		out = append(out, told.Reason)
	}
	return out
}

func TestLeftoverJobsNeverStartAMachine(t *testing.T) {
	for name, setUp := range map[string]func(*workshop){
		"instances": func(w *workshop) { w.turnOn(operations.RentingSettings{}) },
		"replicas":  func(w *workshop) { w.turnOn(operations.RentingSettings{Deployment: "class"}) },
		"wake":      func(w *workshop) { w.wakeAt("class", 1) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
				setUp(w)
				w.endClassWithJobs()
				bill := w.mock.Bill().Total()
				for _, pause := range []time.Duration{13 * time.Hour, 30 * time.Hour, 30 * 24 * time.Hour} {
					w.skip(pause)
					if n := w.leader.controller.Wake(); n != 0 || w.mock.Bill().Total()-bill > 1e-9 {
						w.t.Fatalf("%s later, %d are woken and the bill has gone from %.2f to %.2f", pause, n, bill, w.mock.Bill().Total())
					}
					// An edit removes old steps from the timetable.
					w.order(status.Order{Verb: "timetable/add", Name: "free", At: time.Now().AddDate(1, 0, 0).UnixMilli()})
				}
				w.submit()
				if got := w.waitingReasons(); len(got) != 3 || got[0] != status.LeftOverReason || got[1] != got[0] || got[2] == got[0] {
					w.t.Errorf("two leftover jobs and a new one wait because %q", got)
				}
			})
		})
	}
}

func TestLeftoverJobsRunOnAMachineStartedForAnotherReason(t *testing.T) {
	for name, start := range map[string]func(*workshop){
		"new class": func(w *workshop) { w.planClass("08:50", "09:30", 1) },
		"admin":     func(w *workshop) { w.order(status.Order{Verb: "renting/rent", Until: at("09:00").UnixMilli()}) },
		"overnight": func(w *workshop) {
			w.askOvernight()
			w.planNight(at("08:45"), at("15:00"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.turnOn(operations.RentingSettings{})
				w.endClassWithJobs()
				start(w)
				w.until("09:40")
				w.wantMachines(2, 0)
				if c := w.counts(); c.Done != w.submitted {
					w.t.Errorf("of %d jobs: %+v", w.submitted, c)
				}
			})
		})
	}
}

func TestOnlyAJobQueuedTwelveHoursAfterClassStartsAMachine(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.endClassWithJobs()
		w.submit()
		w.until("09:00")
		w.wantMachines(1, 0)
		w.skip(13 * time.Hour)
		w.wantMachines(1, 0)
		w.submit()
		w.until("23:10")
		w.wantMachines(2, 0)
		if c := w.counts(); c.Done != w.submitted {
			w.t.Errorf("of %d jobs: %+v", w.submitted, c)
		}
	})
}

func TestLastCoursesClassDoesNotHoldBackNewJobs(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:10", "08:30", 1)
		w.until("08:45")
		w.commit(&courses.End{})
		_, fingerprint := w.tables.CourseRecords()
		w.commit(&courses.Archive{Course: courses.Archived{Backup: "b", Key: "k"}, Fingerprint: fingerprint})
		w.until("08:50")
		if _, afterClass := w.leader.controller.OnDemand(); afterClass {
			w.t.Error("the next course says that class has ended")
		}
		w.wantMachines(1, 0)
		w.submit()
		w.until("09:30")
		if c := w.counts(); c.Done != 1 {
			w.t.Errorf("the next course's first job: %+v", c)
		}
	})
}

func TestLeftoverJobsAreNotExplainedIfNothingStartsMachines(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.endClassWithJobs()
		if got := w.waitingReasons(); got[0] == status.LeftOverReason {
			w.t.Errorf("got %q", got)
		}
	})
}

func TestTonightsRenderGetsItsGPUBehindALeftoverShot(t *testing.T) {
	for _, follows := range []string{"draft-1", "a shot that itself follows draft-1"} {
		inWorkshop(t, func(w *workshop) {
			w.turnOn(operations.RentingSettings{})
			first, second := w.newJob(), w.newJob()
			second.ID.User = first.ID.User
			first.Recipe.Provenance = jobs.Provenance{FinalOf: "draft-1", Proposed: true}
			w.planClass("08:10", "08:30", 1)
			w.until("08:30")
			w.commit(&first, &dailies.Ask{Wish: dailies.Wish{Job: second, Draft: "2.mp4", Guess: 60_000, Join: dailies.Join{Take: follows}}})
			w.planNight(at("09:00"), at("15:00"))
			w.until("08:59")
			w.wantMachines(1, 0)
			w.until("09:15")
			if done := w.counts().Done; done != 1 {
				t.Errorf("after %s: %d shots were rendered, want the leftover one", follows, done)
			}
			w.until("10:00") // Nothing releases the follower here, so the machine must not wait for it.
			w.wantMachines(2, 0)
		})
	}
}
