package capacity_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestNothingIsStartedForAHeldQueue(t *testing.T) {
	for name, setUp := range map[string]func(*workshop){
		"instances": func(w *workshop) { w.turnOn(operations.RentingSettings{}) },
		"replicas":  func(w *workshop) { w.turnOn(operations.RentingSettings{Deployment: "class"}) },
		"wake":      func(w *workshop) { w.wakeAt("class", 1) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
				setUp(w)
				w.fullDisk = "mello"
				w.submit()
				w.askOvernight()
				w.planClass("08:30", "09:30", 2)
				w.planNight(at("08:05"), at("12:00"))
				w.until("09:00")
				if n, bill := w.leader.controller.Wake(), w.mock.Bill().Total(); n != 0 || bill != 0 {
					w.t.Fatalf("during the hold, %d are woken and the bill is %.2f", n, bill)
				}
				w.fullDisk = ""
				w.until("09:20")
				if c := w.counts(); c.Waiting != 0 {
					w.t.Errorf("after the hold: %+v", c)
				}
			})
		})
	}
}

func TestClassMachinesAreReleasedFiveMinutesIntoAHold(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:10", "12:00", 2)
		w.until("09:00")
		w.fullDisk = "mello"
		w.submit()
		w.until("09:04")
		w.wantMachines(2, 2)
		w.until("09:08")
		w.wantMachines(2, 0)
		w.fullDisk = ""
		w.until("09:30")
		w.wantMachines(4, 2)
	})
}

// waitWithAResult leaves a rented machine with a result that has been waiting since 08:20.
func (w *workshop) waitWithAResult() {
	w.t.Helper()
	w.turnOn(operations.RentingSettings{})
	w.planClass("08:10", "12:00", 1)
	w.until("08:16")
	w.submit()
	w.until("08:17")
	w.fullDisk = "mello"
	w.until("08:25")
	w.wantProblem("results on", "released at 08:50 UTC")
}

func TestMachineIsKeptForAWaitingResult(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.waitWithAResult()
		w.until("08:49")
		w.fullDisk = ""
		w.until("09:00")
		w.wantMachines(1, 1)
		if c := w.counts(); c.Waiting+c.Running != 0 || len(w.cutOff) != 0 {
			w.t.Errorf("jobs: %+v; cut off: %q", c, w.cutOff)
		}
	})
}

func TestWaitingResultKeepsItsMachineOnlyUntilTheDeadline(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.waitWithAResult()
		w.until("08:53")
		w.wantMachines(1, 0)
		if c := w.counts(); c.Waiting != 1 {
			w.t.Errorf("the job did not return to the queue: %+v", c)
		}
	})
}

func TestWaitingResultDoesNotKeepItsMachinePastTheBudget(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.waitWithAResult()
		w.order(status.Order{Verb: "cost/budget", Amount: "0.10 EUR"})
		w.until("08:29")
		w.wantMachines(1, 0)
	})
}

func TestResultThatNeverFitsIsPaidForThreeTimesAtMost(t *testing.T) {
	for name, settings := range map[string]operations.RentingSettings{"instances": {}, "replicas": {Deployment: "class"}} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
				w.turnOn(settings)
				w.tooLarge = true
				w.submit()
				w.until("10:30")
				bill := w.mock.Bill().Total()
				w.until("12:00")
				if c, later := w.counts(), w.mock.Bill().Total(); c.Waiting+c.Running != 0 || bill == 0 || later > bill+0.01 {
					w.t.Errorf("jobs: %+v; the bill grew from %.2f to %.2f", c, bill, later)
				}
			})
		})
	}
}

func TestMachineWhoseOwnDiskStaysFullCountsAsFailed(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.submit()
		w.until("08:09")
		w.gpusFull = true
		w.submit()
		w.until("08:12")
		w.wantMachines(1, 1)
		w.until("08:16")
		w.wantProblem("rental", "its own disk stayed full")
		w.until("12:00")
		w.wantMachines(3, 0)
		w.wantProblem("renting paused", "3 rented machines in a row")
	})
}
