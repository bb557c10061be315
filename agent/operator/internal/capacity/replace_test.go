package capacity_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// inRunningClass runs a test from 09:00, in a class of two machines that lasts until 17:00.
func inRunningClass(t *testing.T, maximum int64, test func(*workshop)) {
	t.Helper()
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{MaxMachines: maximum})
		w.planClass("09:00", "17:00", 2)
		w.until("09:00")
		w.wantMachines(2, 2)
		test(w)
	})
}

func TestDeadMachinesAreReplacedAfterTwoMinutes(t *testing.T) {
	inRunningClass(t, 4, func(w *workshop) {
		for range 8 {
			w.submit()
		}
		w.killAll()
		w.until("09:01")
		w.wantMachines(2, 2)
		w.until("09:03")
		w.wantMachines(3, 3)
		w.leader.dead = true // The next leader must keep the replacement.
		w.until("09:08")
		w.wantMachines(4, 4) // once the first has shown that the network works
		w.until("09:30")
		w.wantMachines(4, 2)
		if rows := w.plan().Renting.Machines; rows[2].Replaces != rows[0].Name || rows[3].Replaces != rows[1].Name || w.counts().Done != 8 {
			t.Errorf("%d jobs are done, with %+v", w.counts().Done, rows)
		}
	})
}

func TestMachineThatDiesDuringSetupIsReplaced(t *testing.T) {
	inRunningClass(t, 3, func(w *workshop) {
		row := w.tables.Operations().Renting.Machines[0]
		row.Ready, w.gpus[0].off = 0, true
		w.commit(&operations.PutRented{Rented: row})
		w.until("09:03")
		w.wantMachines(3, 3)
		w.until("09:14")
		w.wantMachines(3, 2)
	})
}

func TestMachinesThatKeepDyingAreNotRentedInALoop(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:40", "17:00", 1)
		for time.Now().Before(at("09:00")) {
			w.tick(step)
			if w.working() > 0 {
				w.killAll()
			}
		}
		w.wantMachines(4, 0)
		w.wantCondition(condition.RentingPaused)
	})
}

func TestReplacementKeepsTheTermsOfAManualRental(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Spot: true})
		w.order(status.Order{Verb: "renting/rent", Name: h100, Until: at("14:00").UnixMilli()})
		w.until("08:10")
		w.killAll()
		w.order(status.Order{Verb: capacity.VerbReplace, Name: w.gpus[0].name})
		w.until("09:00")
		w.wantMachines(2, 1)
		if w.mock.Live()[0].Spot {
			t.Error("an on-demand machine was replaced by a spot machine")
		}
	})
}

func TestReplacementNeedsRoom(t *testing.T) {
	inRunningClass(t, 2, func(w *workshop) {
		w.killAll()
		w.until("09:09")
		w.wantMachines(2, 2)
	})
	inRunningClass(t, 4, func(w *workshop) {
		w.order(status.Order{Verb: "cost/budget", Amount: status.Money(w.plan().Costs.Used+2e6, "EUR")})
		w.killAll()
		w.until("09:05")
		w.wantMachines(2, 2)
		w.wantCondition(condition.RentingUnaffordable)
		w.wantRefused(status.Order{Verb: capacity.VerbReplace, Name: w.gpus[0].name}, "remaining budget")
	})
}

func TestReplaceOrdersFirstWhenThereIsRoom(t *testing.T) {
	inRunningClass(t, 4, func(w *workshop) {
		replace := status.Order{Verb: capacity.VerbReplace, Name: w.gpus[0].name, DryRun: true}
		w.wantRefused(replace, "is responding")
		w.wantRefused(status.Order{Verb: capacity.VerbReplace, Name: "studio"}, "no rented or adopted machine")
		w.gpus[0].off = true
		w.order(replace)
		w.wantMachines(2, 2)
		replace.DryRun = false
		w.order(replace)
		if again := w.order(replace); !strings.Contains(again, "already being replaced") {
			t.Errorf("the second order says %q", again)
		}
		w.until("09:08")
		w.wantMachines(3, 3)
		w.until("09:15")
		w.wantMachines(3, 2)
	})
}

func TestReplaceAsksBeforeDeleting(t *testing.T) {
	inRunningClass(t, 2, func(w *workshop) {
		w.gpus[0].off = true
		replace := status.Order{Verb: capacity.VerbReplace, Name: w.gpus[0].name}
		w.wantRefused(replace, "any result that hasn't reached the server")
		w.mock.SetStock("", "", false, false)
		w.wantRefused(replace, "renting would fail")
		w.mock.SetStock("", "", false, true)
		w.until("09:02")
		w.wantMachines(2, 2)
		replace.Confirm = true
		w.order(replace)
		w.until("09:06")
		w.wantMachines(3, 2)
	})
}

func TestTailnetOutageRentsOneMachineAtATime(t *testing.T) {
	t.Run("noticed by the server", func(t *testing.T) {
		inRunningClass(t, 6, func(w *workshop) {
			w.offTailnetUntil = at("09:08")
			w.until("10:00")
			w.wantMachines(2, 2)
		})
	})
	t.Run("short and repeated", func(t *testing.T) {
		inRunningClass(t, 6, func(w *workshop) {
			for range 8 {
				w.partitionedUntil = time.Now().Add(5 * time.Minute)
				for range 30 {
					w.tick(step)
				}
			}
			w.wantMachines(3, 2)
			if w.gpus[0].off || w.gpus[1].off {
				t.Error("a machine that responded again was deleted")
			}
		})
	})
	t.Run("for an hour", func(t *testing.T) {
		inRunningClass(t, 6, func(w *workshop) {
			w.partitionedUntil = at("10:00")
			w.until("10:15")
			w.wantMachines(6, 2)
		})
	})
	t.Run("from before the class", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			w.turnOn(operations.RentingSettings{})
			w.planClass("09:00", "17:00", 2)
			w.partitionedUntil = at("17:00")
			w.until("16:00")
			w.wantMachines(12, 0) // about one every 50 minutes
			w.wantCondition(condition.RentalsUnreachable)
		})
	})
	t.Run("for hours", func(t *testing.T) {
		inRunningClass(t, 6, func(w *workshop) {
			w.partitionedUntil = at("11:00")
			w.until("10:59")
			w.leader.dead = true
			w.until("11:00")
			w.wantMachines(7, 1)
			w.wantCondition(condition.RentalsUnreachable)
			w.until("11:15")
			w.wantMachines(8, 2)
		})
	})
	t.Run("the next class starts afresh", func(t *testing.T) {
		inRunningClass(t, 6, func(w *workshop) {
			w.planClass("+09:00", "+10:00", 2)
			w.partitionedUntil = at("17:00")
			w.until("+08:36")
			if w.working() != 2 {
				t.Errorf("%d GPUs are working:%s", w.working(), w.describeRows())
			}
		})
	})
}

func TestCrashingComfyUIKeepsItsReplacement(t *testing.T) {
	inRunningClass(t, 4, func(w *workshop) {
		w.gpus[0].crashedAt = time.Now()
		w.until("09:04")
		w.wantMachines(3, 3)
		w.wantCondition(condition.RentalReplaced)
		if words := w.plan().Renting.Machines[0].Words; words != "Not responding" {
			t.Errorf("the crashing machine is shown as %q", words)
		}
		w.until("09:15")
		w.wantMachines(3, 2)
		w.gpus[1].off = true // The first replacement was no false alarm, so this one comes early too.
		w.until("09:19")
		w.wantMachines(4, 3)
	})
	inRunningClass(t, 2, func(w *workshop) {
		w.gpus[0].crashedAt = time.Now()
		w.until("09:03")
		w.wantCondition(condition.RentalNotResponding)
		w.order(status.Order{Verb: capacity.VerbReplace, Name: w.gpus[0].name, Confirm: true})
		w.until("09:07")
		w.wantMachines(3, 2)
	})
}

func TestAtTheMaximumAReplacementTakesAsLongAsTheAdviceSays(t *testing.T) {
	inRunningClass(t, 2, func(w *workshop) {
		w.gpus[0].crashedAt = time.Now()
		w.until("09:09")
		w.wantMachines(2, 2)
		w.wantCondition(condition.RentalNotResponding, "ten if you're at your maximum")
		w.until("09:13")
		w.wantMachines(3, 2)
	})
}

func TestOneSlowRestartIsNotReplaced(t *testing.T) {
	inRunningClass(t, 4, func(w *workshop) {
		w.gpus[0].restarts, w.gpus[0].restartedUntil = 1, at("09:04")
		w.until("09:10")
		w.wantMachines(2, 2)
	})
}

// ComfyUI's output can quote participants' prompts.
func TestOutputIsNotKeptFromAMachineThatHasWorked(t *testing.T) {
	inRunningClass(t, 3, func(w *workshop) {
		w.gpus[0].symptom = neverStarts
		w.until("09:45")
		if row := w.tables.Operations().Renting.Machines[0]; row.Stage.Active() || row.Log != "" {
			t.Errorf("got the stage %q and the log %q, want a released machine without a log", row.Stage, row.Log)
		}
	})
}

func TestAReplacedFailureNeedsNoAttentionAfterClass(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{MaxMachines: 1})
		w.planClass("09:00", "09:40", 1)
		w.until("09:00")
		w.gpus[0].crashedAt = time.Now()
		for _, clock := range []string{"09:35", "10:00"} {
			w.until(clock)
			if !w.wantCondition(condition.RentalFailed).Informational {
				t.Errorf("at %s the failure needs attention:%s", clock, w.describeRows())
			}
		}
		w.wantMachines(2, 0)
	})
}
