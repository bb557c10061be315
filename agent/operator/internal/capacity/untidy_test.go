package capacity_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// inPlannedCourse runs a test after Plan the course has been saved. The first class is on the next day at 09:00.
func inPlannedCourse(t *testing.T, c cohort, budget float64, test func(*instructor)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := c.newInstructor(t)
		d.pass(1)
		d.planCourse(entries{budget: budget})
		d.pass(2)
		test(d)
	})
}

func (d *instructor) courseEstimate() status.CourseEstimate {
	d.pass(6)
	return *d.plan().Costs.Course
}

func TestPlanNamesTheBalanceThatTheBudgetNeeds(t *testing.T) {
	inPlannedCourse(t, plainCohort(), 60, func(d *instructor) {
		d.mock.SetBalance(60)
		e := d.courseEstimate()
		needed := float64(e.Balance["EUR"]) / 1e6
		if needed < 70 || needed > 80 || !e.BalanceLow || !strings.Contains(e.Payment, fmt.Sprintf("Add the missing %.2f EUR", needed-60)) {
			t.Errorf("with a balance that equals the budget: %+v", e)
		}
		d.mock.SetBalance(needed)
		if e = d.courseEstimate(); e.BalanceLow || !strings.HasSuffix(e.Payment, "You have enough.") {
			t.Errorf("after paying: %+v", e)
		}
		d.setBudget(1000)
		d.mock.SetBalance(500)
		if e = d.courseEstimate(); e.BalanceLow || !strings.Contains(e.Payment, "Add the missing 5") {
			t.Errorf("with a balance that covers the expected cost, but not the budget: %+v", e)
		}
	})
}

func TestRehearsalThatRunsOutOfMemoryGetsALargerGPU(t *testing.T) {
	c := plainCohort()
	c.videoNeeds80GB = true
	isSmall := func(name string) bool { return c.runsOutOfMemory(c.typeOf(name), "video") }
	stockLarge := func(d *instructor, inStock bool) {
		for _, gpu := range gpuTypes {
			d.mock.SetStock(gpu.name, "", false, inStock || isSmall(gpu.name))
		}
		d.order(status.Order{Verb: "renting/refresh"})
	}
	for why, block := range map[string]func(*instructor, bool){
		"Larger GPUs are sold out": func(d *instructor, blocked bool) { stockLarge(d, !blocked) },
		"doesn't pay for a larger": func(d *instructor, blocked bool) { d.setBudget(map[bool]float64{true: 16, false: 400}[blocked]) },
	} {
		inPlannedCourse(t, c, 400, func(d *instructor) {
			block(d, true)
			d.rehearse() // The smallest type isn't the only one that is too small.
			d.pass(6)
			for range 2 {
				if got := d.rehearse(); !isSmall(got) {
					t.Fatalf("%s: the rehearsal got %s", why, got)
				}
				if e := d.courseEstimate(); !strings.Contains(e.Detail, "“video” ran out of memory on") || !strings.Contains(e.Detail, why) ||
					e.Unrehearsed || strings.Contains(e.Detail, "haven't rehearsed") {
					t.Errorf("%s: she is told %+v", why, e)
				}
			}
			if !slices.ContainsFunc(d.problems(), func(p status.Problem) bool { return strings.Contains(p.Summary, "ran out of memory") }) {
				t.Errorf("%s: no warning among %+v", why, d.problems())
			}
			block(d, false)
			if got := d.rehearse(); isSmall(got) {
				t.Errorf("%s: the next rehearsal got %s", why, got)
			}
			if e := d.courseEstimate(); strings.Contains(e.Detail, "memory") || slices.ContainsFunc(d.problems(), condition.LessMemoryThanRehearsed.Is) {
				t.Errorf("%s: after passing, she is told %+v and %+v", why, e, d.problems())
			}
		})
	}
}

func TestPlanIncludesPaidJobsThatWouldHoldAGPU(t *testing.T) {
	var costs []int64
	for _, share := range []float64{0, 0.3} {
		c := plainCohort()
		c.paidShare = share
		inPlannedCourse(t, c, 600, func(d *instructor) {
			d.rehearse()
			e := d.courseEstimate()
			if costs = append(costs, e.Cost["EUR"]); share == 0 && e.PaidJobs != "" {
				t.Errorf("without a paid template: %q", e.PaidJobs)
			}
			if added := fmt.Sprintf("about %.0f EUR", float64(e.Cost["EUR"]-costs[0])/1e6); share > 0 && !strings.Contains(e.PaidJobs, added) {
				t.Errorf("got %q, want %s", e.PaidJobs, added)
			}
		})
	}
}

func TestClassKeepsItsMachinesThroughATalkButNotAllDay(t *testing.T) {
	inPlannedCourse(t, plainCohort(), 400, func(d *instructor) {
		d.rehearse()
		d.pass(6)
		time.Sleep(time.Until(at("+08:00")))
		d.until("+09:25")
		d.leader.dead = true
		d.until("+09:40")
		d.wantMachines(3, 3)
		d.commit(&state.DrainNode{ID: cluster.NodeID(d.gpus[2].name)})
		d.until("+09:44")
		d.wantMachines(3, 2)
		d.until("+10:25")
		d.wantMachines(3, 1)
	})
}

func TestOwnMachineOnlyCountsIfItCanRunTheJobs(t *testing.T) {
	inClass := func(t *testing.T, test func(*workshop)) {
		t.Helper()
		inWorkshop(t, func(w *workshop) {
			w.connect("own", 0).classes = map[string]bool{"Image": true}
			w.turnOn(operations.RentingSettings{})
			w.planClass("09:00", "12:00", 1)
			w.until("09:30")
			w.submit("Image")
			w.submit("Image")
			w.until("09:45")
			w.wantMachines(0, 0)
			test(w)
		})
	}
	t.Run("a rental runs the job, and stays until the end of class", func(t *testing.T) {
		inClass(t, func(w *workshop) {
			w.submit("Video")
			w.until("11:30")
			w.wantMachines(1, 1)
			if done := w.counts().Done; done != 3 {
				t.Errorf("%d jobs are done", done)
			}
			w.planClass("+09:00", "+12:00", 1)
			w.until("12:30")
			time.Sleep(time.Until(at("+08:00")))
			w.until("+09:30")
			w.wantMachines(1, 0)
		})
	})
	t.Run("a rental can't run it either", func(t *testing.T) {
		inClass(t, func(w *workshop) {
			w.submit("Video")
			for len(w.gpus) == 1 && time.Now().Before(at("10:00")) {
				w.tick(step)
			}
			w.gpus[len(w.gpus)-1].classes = map[string]bool{"Image": true}
			w.until("10:30")
			w.submit("Video")
			w.until("11:30")
			w.wantMachines(1, 0)
		})
	})
	t.Run("one job doesn't replace all of her machines", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			for _, name := range []string{"a", "b", "c"} {
				w.connect(name, 0).classes = map[string]bool{"Image": true}
			}
			w.turnOn(operations.RentingSettings{})
			w.planClass("09:00", "12:00", 3)
			w.until("09:30")
			w.submit("Video")
			w.until("10:30")
			w.wantMachines(1, 1)
		})
	})
	t.Run("the job is cancelled", func(t *testing.T) {
		inClass(t, func(w *workshop) {
			job := w.newJob("Video")
			w.commit(&job)
			w.until("09:47")
			w.commit(&jobs.Cancel{IDs: []jobs.ID{job.ID}})
			w.until("10:10")
			w.wantMachines(1, 0)
		})
	})
}
