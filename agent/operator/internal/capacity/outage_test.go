package capacity_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func (w *workshop) wantJobRuns(by string) {
	w.t.Helper()
	done := w.counts().Done
	w.submit()
	w.until(by)
	if w.counts().Done != done+1 {
		w.t.Errorf("no job had run by %s: %+v", by, w.problems())
	}
}

func TestServerOutageDoesNotEndTheClass(t *testing.T) {
	for name, begin := range map[string]func(*workshop, time.Time){
		"no network":   func(w *workshop, until time.Time) { w.offlineUntil = until },
		"switched off": func(w *workshop, until time.Time) { w.downUntil = until },
	} {
		for _, from := range []string{"08:32", "09:48"} { // while the machines start, and once they work
			t.Run(name+" from "+from, func(t *testing.T) {
				inWorkshop(t, func(w *workshop) {
					w.joinTime = 5 * time.Minute
					w.turnOn(operations.RentingSettings{})
					w.planClass("09:00", "17:00", 3)
					w.until(from)
					begin(w, at("10:00"))
					w.until("10:20")
					w.wantJobRuns("10:30")
					w.wantMachines(3, 3)
				})
			})
		}
	}
}

func TestOutageDoesNotPauseContainers(t *testing.T) {
	for _, onlyTailnet := range []bool{false, true} {
		inWorkshop(t, func(w *workshop) {
			w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
			w.turnOn(operations.RentingSettings{Deployment: "class"})
			w.planClass("09:00", "17:00", 2)
			w.until("09:00")
			if w.offTailnetUntil = at("10:00"); !onlyTailnet {
				w.offlineUntil = at("10:00")
			}
			w.until("10:00")
			w.wantJobRuns("10:10")
		})
	}
}

func TestMachinesAreReplacedWhenTheTailnetReturns(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("09:00", "17:00", 3)
		w.until("09:00")
		w.offTailnetUntil = at("11:00")
		w.until("10:59")
		w.wantMachines(3, 0)
		w.wantJobRuns("11:10")
		w.wantMachines(6, 3)
	})
}

func TestOfflineMachineIsNotKeptForWaitingJobsBeyondTenMinutes(t *testing.T) {
	for _, leaderStops := range []string{"08:25", "08:26", "08:27"} {
		t.Run(leaderStops, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.jobTime = time.Hour
				w.turnOn(operations.RentingSettings{})
				w.submit()
				w.until("08:20")
				w.offTailnetUntil = at("09:00")
				w.until("08:25")
				w.wantMachines(1, 1)
				w.until(leaderStops)
				w.leader.dead = true
				time.Sleep(40 * time.Second) // the election
				w.until("08:30")
				w.wantMachines(1, 0)
			})
		})
	}
}

// The server cannot tell this outage from the machines' own failure.
func TestClassKeepsTryingOneMachineAfterFailures(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("09:00", "17:00", 3)
		w.neverJoins = func() bool { return time.Now().Before(at("09:30")) }
		w.until("09:00")
		w.wantProblem("renting paused", "only one is tried at a time")
		for ; time.Now().Before(at("09:30")); w.tick(step) {
			if live := len(w.mock.Live()); live > 1 && time.Now().After(at("09:15")) {
				w.t.Fatalf("%d machines are tried at once", live)
			}
		}
		w.until("10:15")
		if live := len(w.mock.Live()); live != 3 {
			w.t.Errorf("%d machines, want 3: %+v", live, w.problems())
		}
	})
}

func TestSilentMachineThatReturnsBeforeItsDeletionIsKept(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:10", "12:00", 1)
		w.until("08:10")
		w.gpus[0].lateUntil = at("12:00")
		for w.plan().Renting.Machines[0].Stage.Active() {
			w.tick(time.Second)
		}
		w.gpus[0].lateUntil = time.Time{}
		w.wantJobRuns("08:30")
		w.wantMachines(1, 1)
	})
}

func TestFailedGPUCheckReleasesTheMachineAndKeepsTheCause(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.failsCheck = func() bool { return len(w.gpus) == 0 }
		w.turnOn(operations.RentingSettings{})
		w.submit()
		for len(w.gpus) == 0 || !w.gpus[0].joined {
			w.tick(step)
		}
		for range 4 {
			w.tick(step)
		}
		row := w.plan().Renting.Machines[0]
		if row.Stage.Billable() || row.Reason != operations.ReleasedGPUCheck || row.Failure != "CUDA could not start." || row.Log != "Traceback\nError 304" {
			w.t.Errorf("two minutes after the failure: %+v", row)
		}
		w.wantProblem("rental", `its GPU check failed. It reported: "CUDA could not start."`)
		w.until("08:30")
		if all := w.mock.Instances(); w.counts().Done != 1 || all[1].Type != h100 {
			w.t.Errorf("the job should have run on the other type: %+v", all)
		}
		w.wantNothingLeft()
	})
}

func (w *workshop) adoptUntil(clock string) *gpu {
	g := w.connect("comfyume-verda-1", 0)
	g.id = w.mock.AddForeign("verda-1", h100, time.Hour)
	w.order(status.Order{Verb: "renting/adopt", Name: "verda-1", Until: at(clock).UnixMilli()})
	w.mock.Adopt(g.id)
	return g
}

func TestAdoptedMachineIsKeptUntilThePromisedTime(t *testing.T) {
	for name, change := range map[string]status.Order{
		"renting is turned off":  {Verb: "renting/off"},
		"the maximum is lowered": {Verb: "renting/on", Renting: &operations.RentingSettings{MaxMachines: 1, Types: []string{h100}}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.turnOn(operations.RentingSettings{})
				w.order(status.Order{Verb: "renting/rent", Until: at("10:00").UnixMilli()})
				adopted := w.adoptUntil("10:00")
				w.until("08:20")
				words := w.order(change)
				w.wantWords(words, w.plan().Renting.Machines[0].Name+" will be deleted")
				if change.Renting == nil {
					w.wantWords(words, "verda-1 is kept, and billed, until")
				}
				w.until("09:59")
				if live := w.mock.Live(); len(live) != 1 || live[0].ID != adopted.id {
					w.t.Errorf("only the adopted machine should be left: %+v", live)
				}
				w.until("10:05")
				w.wantNothingLeft()
			})
		})
	}
}

func TestReclaimedAdoptedMachineCanBeStartedAndAdoptedAgain(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		first := w.adoptUntil("16:00")
		w.until("08:10")
		w.reclaim(first.id)
		w.until("08:20")
		second := w.mock.AddForeign("verda-1", h100, 0)
		w.connect("verda-1", 0).id = second
		w.until("08:30")
		if n, _ := w.tables.Node("verda-1"); n.Joined == 0 || n.Left != 0 {
			w.t.Errorf("the new machine was removed from the workshop: %+v", n)
		}
		w.wantWords(w.order(status.Order{Verb: "renting/adopt", Name: "verda-1", Until: at("09:00").UnixMilli()}), "Adopted verda-1")
		w.mock.Adopt(second)
		w.until("09:10")
		if live := w.mock.Live(); len(live) != 0 {
			w.t.Errorf("still billed: %+v", live)
		}
	})
}

func TestReclaimedAdoptedMachineKeepsItsDiskUntilItIsReleased(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		adopted := w.adoptUntil("16:00")
		w.until("08:10")
		w.reclaim(adopted.id)
		w.until("08:30")
		if len(w.mock.Leftovers()) != 1 {
			w.t.Fatalf("its OS volume should be left: %q", w.mock.Leftovers())
		}
		w.wantWords(w.plan().Renting.Machines[0].Words, "Its OS volume is kept")
		w.order(status.Order{Verb: "renting/release", Name: "verda-1"})
		w.until("08:32")
		w.wantNothingLeft()
	})
}

func TestAdminIsAskedAboutAnAdoptedMachineThatFailsItsGPUCheck(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		adopted := w.adoptUntil("16:00")
		adopted.broken = true
		w.wantJobRuns("08:15")
		w.until("10:00")
		w.wantProblem("adopted verda-1", "its GPU check failed")
		if adopted.off {
			w.t.Fatal("it was deleted without asking")
		}
		w.order(status.Order{Verb: "renting/release", Name: "verda-1"})
		w.until("10:05")
		w.wantNothingLeft()
		if row := w.plan().Renting.Machines[0]; row.Failure == "" || row.Log == "" {
			w.t.Errorf("the cause was not kept: %+v", row)
		}
	})
}
