package capacity_test

import (
	"math"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// inClassWithTarget starts at 09:00, in a class until 11:00 with one machine, a maximum of three and
// one finished job of four minutes.
func inClassWithTarget(t *testing.T, seconds int64, test func(*workshop)) {
	t.Helper()
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{h100}, TargetWait: seconds})
		w.planClass("09:00", "11:00", 1)
		w.until("08:45")
		w.submit()
		w.until("09:00")
		w.wantMachines(1, 1)
		test(w)
	})
}

func (w *workshop) submitMany(n int, change func(*jobs.Submit)) {
	for range n {
		job := w.newJob()
		if change != nil {
			change(&job)
		}
		w.commit(&job)
	}
}

func TestTargetWaitAddsMachinesAndReleasesThem(t *testing.T) {
	for _, c := range []struct {
		name          string
		queue         int
		addedBy, done string
		machines      int
	}{
		{"a queue that ends before a machine could help", 3, "09:03", "09:30", 1},
		{"a queue for one more", 5, "09:03", "09:30", 2},
		{"the maximum", 30, "09:03", "10:00", 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			inClassWithTarget(t, 180, func(w *workshop) {
				w.submitMany(c.queue, nil)
				w.until(c.addedBy)
				w.wantMachines(c.machines, c.machines)
				if extra := w.plan().Renting.Extra; extra != nil {
					w.t.Errorf("a machine is offered although a target is set: %+v", extra)
				}
				w.until(c.done)
				w.wantMachines(c.machines, 1)
				if done := w.counts().Done; done != c.queue+1 || len(w.cutOff) > 0 {
					w.t.Errorf("%d jobs are done, and %q were cut off", done, w.cutOff)
				}
			})
		})
	}
}

func TestSomeQueuesRentNoExtraMachine(t *testing.T) {
	for name, queue := range map[string]func(*workshop){
		"paused": func(w *workshop) {
			w.submitMany(30, nil)
			w.commit(&state.SetPause{Scope: state.PauseAll})
		},
		"overnight renders": func(w *workshop) {
			w.planNight(at("09:00"), at("17:00"))
			for range 30 {
				w.askOvernight()
			}
		},
		"a missing node": func(w *workshop) {
			w.gpus[0].classes = map[string]bool{"KSampler": true}
			w.submitMany(1, nil)
			w.submitMany(30, func(j *jobs.Submit) { j.Classes = []string{"Missing"} })
		},
		"the class ends soon": func(w *workshop) {
			w.until("10:48")
			w.submitMany(30, nil)
		},
		"after class, with a machine of the admin's": func(w *workshop) {
			w.connect("studio", 0)
			w.until("11:00")
			w.submitMany(30, nil)
		},
		"the timetable needs the budget": func(w *workshop) {
			w.planClass("+09:00", "+17:00", 3)
			w.order(status.Order{Verb: "cost/budget", Amount: "30 EUR"})
			w.submitMany(30, nil)
			if note := w.plan().Renting.TargetNote; !strings.Contains(note, "budget") {
				w.t.Errorf("the note is %q", note)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inClassWithTarget(t, 60, func(w *workshop) {
				queue(w)
				for range 30 {
					w.tick(step)
				}
				if n := len(w.mock.Instances()); n != 1 {
					w.t.Errorf("%d machines were rented, want 1", n)
				}
			})
		})
	}
}

func TestRemovingTheTargetReleasesItsMachines(t *testing.T) {
	inClassWithTarget(t, 180, func(w *workshop) {
		w.submitMany(60, nil)
		w.until("09:10")
		w.wantMachines(3, 3)
		w.turnOn(operations.RentingSettings{Types: []string{h100}})
		w.until("09:20")
		w.wantMachines(3, 1)
		if len(w.cutOff) > 0 {
			w.t.Errorf("jobs were cut off: %q", w.cutOff)
		}
	})
}

func TestLongWaitOffersAMachineWithoutATarget(t *testing.T) {
	inClassWithTarget(t, 0, func(w *workshop) {
		if extra := w.plan().Renting.Extra; extra != nil {
			w.t.Fatalf("an empty queue offers %+v", extra)
		}
		w.submitMany(10, nil)
		w.until("09:03")
		w.wantMachines(1, 1)
		extra := w.plan().Renting.Extra
		if extra == nil || extra.Type != h100 || extra.Price.Hour == 0 || extra.WaitWithout < 20 || extra.WaitWith > extra.WaitWithout/2 || extra.Setup != 4 {
			w.t.Fatalf("got the offer %+v", extra)
		}
		w.order(status.Order{Verb: "renting/rent", Name: extra.Type, Spot: extra.Spot, Until: extra.KeepUntil, Extra: true})
		w.until("09:05")
		if again := w.plan().Renting.Extra; again != nil {
			w.t.Errorf("a machine is offered while another is starting: %+v", again)
		}
		w.until("09:40")
		w.wantMachines(2, 1)

		w.turnOn(operations.RentingSettings{Types: []string{h100}, MaxMachines: 1})
		w.submitMany(10, nil)
		w.until("09:45")
		if extra := w.plan().Renting.Extra; extra != nil {
			w.t.Errorf("a machine is offered at the maximum: %+v", extra)
		}
	})
}

func TestTargetWaitIsChecked(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		for want, s := range map[string]operations.RentingSettings{
			"from 1 to 60":         {TargetWait: -1, Types: []string{h100}},
			"to 60 minutes":        {TargetWait: 1 << 62, Types: []string{h100}},
			"container deployment": {TargetWait: 60, Deployment: "class"},
		} {
			s.MaxMachines = 2
			if _, err := w.try(status.Order{Verb: "renting/on", Renting: &s, Amount: "50 EUR"}); err == nil || !strings.Contains(err.Error(), want) {
				w.t.Errorf("%+v: got %v, want %q", s, err, want)
			}
		}
		words := w.order(status.Order{Verb: "renting/on", Renting: &operations.RentingSettings{MaxMachines: 2, Types: []string{h100}, TargetWait: 90}, Amount: "50 EUR"})
		price := w.leader.controller.UnitPrice()
		if !strings.Contains(words, "exceed 1.5 min") || !strings.Contains(words, "up to "+status.Money(2*price.Hour, price.Currency)+" per hour") {
			w.t.Errorf("got %q", words)
		}
	})
}

func TestShortPauseReleasesNoMachine(t *testing.T) {
	inClassWithTarget(t, 180, func(w *workshop) {
		w.submitMany(60, nil)
		w.until("09:25")
		w.wantMachines(3, 3)
		w.commit(&state.SetPause{Scope: state.PauseAll})
		w.until("09:29")
		w.commit(&state.SetPause{Scope: state.PauseAll, Undo: true})
		w.until("09:45")
		w.wantMachines(3, 3)
	})
}

func TestMachineThatIsSettingUpReplacesNoOther(t *testing.T) {
	inClassWithTarget(t, 180, func(w *workshop) {
		first := w.gpus[0]
		w.leader.settingUp = func(name string) bool { return name != first.name }
		w.submitMany(5, nil)
		w.until("09:50")
		if len(w.gpus) < 2 || first.off {
			w.t.Errorf("%d machines joined; the only one with models was deleted: %t", len(w.gpus), first.off)
		}
	})
}

func TestSpareBudgetDoesNotDependOnStock(t *testing.T) {
	inClassWithTarget(t, 180, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{h100, h200}, TargetWait: 180})
		w.planClass("+09:00", "+17:00", 3)
		w.order(status.Order{Verb: "cost/budget", Amount: "72 EUR"}) // covers the timetable only with H100s
		w.submitMany(30, nil)
		w.until("09:05")
		w.wantMachines(1, 1)
	})
}

func TestEarlyEndOfClassReleasesTheOfferedMachine(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.planClass("08:30", "09:00", 1)
		w.until("08:50")
		w.order(status.Order{Verb: "renting/rent", Until: at("09:30").UnixMilli(), Extra: true})
		w.until("08:59")
		w.wantMachines(2, 2)
		w.until("09:10")
		w.wantMachines(2, 0)
	})
}

func TestForecastIncludesExtraMachines(t *testing.T) {
	inClassWithTarget(t, 180, func(w *workshop) {
		price := float64(w.leader.controller.UnitPrice().Hour) + osVolume*1e6
		wantMachineHours := func(expected, most float64) {
			w.t.Helper()
			c := w.plan().Costs
			remaining := func(total status.Sums) float64 { return float64(max(0, total["EUR"]-c.Spent["EUR"])) / price }
			if got, gotMost := remaining(c.Forecast), remaining(c.MaxForecast); math.Abs(got-expected) > 0.01 || math.Abs(gotMost-most) > 0.01 {
				w.t.Errorf("the forecast is for %.2f machine-hours and at most %.2f, want %v and %v", got, gotMost, expected, most)
			}
		}
		w.planClass("+09:00", "+10:30", 1)     // two hours with the warm-up
		wantMachineHours(3*2+3*2+6*overrun, 0) // 20 people are expected to need the maximum

		w.submitMany(60, nil)
		w.until("09:30")
		w.wantMachines(3, 3)
		wantMachineHours(3*1.5+3*2+6*overrun, 0)

		w.turnOn(operations.RentingSettings{Types: []string{h100}})
		w.until("10:00")
		w.wantMachines(3, 1)
		wantMachineHours(1+2+2*overrun, 0)

		w.order(status.Order{Verb: "renting/rent", Until: at("14:00").UnixMilli()})
		wantMachineHours(1+4+2+3*overrun, 0)
	})
}

func TestMaxForecastUsesTheDearestTypeAndAddsToOwnMachines(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connect("studio", 1e6)
		w.turnOn(operations.RentingSettings{Types: []string{h100, h200}, MaxMachines: 2, TargetWait: 180})
		w.planClass("09:00", "12:00", 1)
		w.until("08:05")
		// The studio's machine counts for three hours. Two H200s at 3 EUR can join it from 08:30, and a third then takes its place.
		if c := w.plan().Costs; math.Abs(float64(c.MaxForecast["EUR"]-c.Spent["EUR"])/1e6-3-(3+osVolume)*(2*3.5+55.0/60+3*overrun)) > 0.05 {
			w.t.Errorf("the forecast is %v, and at most %v", c.Forecast, c.MaxForecast)
		}
	})
}

func TestExtraMachinesLeaveTheBalanceForTheClass(t *testing.T) {
	inClassWithTarget(t, 60, func(w *workshop) {
		w.mock.SetBalance(14) // The class needs about 9.30.
		w.until("09:02")
		w.submitMany(30, nil)
		w.until("09:10")
		w.wantMachines(1, 1)
		w.wantProblem("balance", "may get fewer GPUs")
		w.mock.SetBalance(40)
		w.until("09:16")
		w.wantMachines(3, 3)
	})
}

func TestOfferedMachineIsReadyAfterItsFirstLoad(t *testing.T) {
	inClassWithTarget(t, 0, func(w *workshop) {
		job := w.newJob()
		job.Models = []string{"video.safetensors"}
		lease := jobs.Lease{Job: job.ID, Worker: "earlier/0", Epoch: 1}
		w.commit(&job, &jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease})
		w.until("09:03")
		w.commit(&jobs.GpuDone{Lease: lease})
		w.commit(&jobs.Finish{Lease: lease, State: jobs.Done, History: cluster.Ref(strings.Repeat("a", 64)), Phases: jobs.Phases{Loading: 120_000}})
		w.submitMany(10, nil)
		w.until("09:06")
		if extra := w.plan().Renting.Extra; extra == nil || extra.Setup != 4+2 {
			w.t.Errorf("got the offer %+v, want 4 minutes of setup and 2 of loading", extra)
		}
	})
}
