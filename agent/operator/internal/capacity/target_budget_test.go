package capacity_test

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// What the forecast adds for each rented machine.
const (
	overrun  = 0.25             // hours until it is deleted
	osVolume = 100 * 0.20 / 730 // EUR per hour
)

func (w *workshop) planClassAfter(days int, from, until string, machines int64) {
	w.t.Helper()
	w.order(status.Order{Verb: "timetable/day", At: at(from).AddDate(0, 0, days).UnixMilli(), Until: at(until).AddDate(0, 0, days).UnixMilli(), N: machines})
}

func (w *workshop) forecastEuros() float64 { return float64(w.plan().Costs.Forecast["EUR"]) / 1e6 }

// timetableEuros is the forecast without the machines that the target wait is expected to add.
func (w *workshop) timetableEuros() float64 {
	o := w.leader.money.Outlook()
	o.Usual = 0
	return float64(w.plan().Costs.Spent["EUR"]+o.Forecast().Cost["EUR"]) / 1e6
}

func (w *workshop) setBudget(euros float64) {
	w.t.Helper()
	w.order(status.Order{Verb: "cost/budget", Amount: fmt.Sprintf("%.2f EUR", euros)})
}

func (w *workshop) budgetWarning() (status.Problem, bool) {
	all := w.problems()
	if i := slices.IndexFunc(all, func(p status.Problem) bool { return p.Cause == "budget-forecast" }); i >= 0 {
		return all[i], true
	}
	return status.Problem{}, false
}

// Without the later cost, 30 EUR would pay for several extra machines.
func TestExtraMachinesLeaveTheBudgetForLaterCosts(t *testing.T) {
	for name, addCost := range map[string]func(*workshop){
		"a shared volume": func(w *workshop) { w.mock.AddSharedVolume("models", "FIN-01", 300) },
		"a server": func(w *workshop) {
			w.mock.AddForeign("other", "CPU.4V.16G", 0)
			w.mock.AddSharedVolume("disk", "FIN-01", 200)
		},
		"her own GPU": func(w *workshop) { w.mock.AddForeign("other", "8H100.80S.176V", 0) },
		"a machine that the admin keeps": func(w *workshop) {
			w.order(status.Order{Verb: "renting/rent", Until: at("19:00").UnixMilli()})
		},
		"large OS volumes": func(w *workshop) {
			w.turnOn(operations.RentingSettings{Types: []string{h100}, TargetWait: 60, DiskGB: 4000})
			w.planClassAfter(1, "09:00", "12:00", 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inClassWithTarget(t, 60, func(w *workshop) {
				w.planClassAfter(14, "09:00", "10:00", 1)
				addCost(w)
				w.order(status.Order{Verb: "renting/refresh"})
				w.setBudget(30)
				before := len(w.mock.Live())
				w.submitMany(30, nil)
				w.until("09:05")
				w.wantMachines(before, before)
				if note := w.plan().Renting.TargetNote; !strings.Contains(note, "budget") {
					w.t.Errorf("the note is %q", note)
				}
				w.setBudget(100)
				w.until("09:08")
				w.wantMachines(3, 3)
			})
		})
	}
}

func TestBudgetCoversTheLastJobsOfExtraMachines(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.jobTime = 100 * time.Minute
		w.turnOn(operations.RentingSettings{Types: []string{h100}, TargetWait: 60})
		w.planClass("09:00", "13:00", 1)
		w.planClass("+09:00", "+10:00", 1)
		w.until("09:00")
		w.setBudget(w.timetableEuros() + 10)
		w.submitMany(30, nil)
		w.until("13:10")
		if left := w.plan().Costs.Budget.Amount - w.plan().Costs.Used; len(w.mock.Instances()) < 2 || left < 3.45e6 {
			w.t.Errorf("%d machines left %s for a class that costs 3.45 EUR", len(w.mock.Instances()), status.Money(left, "EUR"))
		}
	})
}

func TestNoExtraMachineWhileTheSharedVolumeIsNotListed(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddSharedVolume("models", "FIN-01", 300)
		w.turnOn(operations.RentingSettings{Types: []string{h100}, Volume: "models", TargetWait: 60})
		w.planClass("09:00", "11:00", 1)
		w.planClassAfter(14, "09:00", "10:00", 1)
		w.until("09:00")
		w.setBudget(w.timetableEuros() + 1)
		w.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.Path, "/volumes") {
				w.mock.Inject("GET /volumes", verdamock.EmptyList)
			}
			return w.mock.RoundTrip(r)
		})
		w.leader.dead = true
		w.submitMany(30, nil)
		w.until("09:10")
		w.wantMachines(1, 1)
	})
}

func TestOlderExtraMachineDoesNotOutlastTheBudget(t *testing.T) {
	inClassWithTarget(t, 60, func(w *workshop) {
		w.submitMany(60, nil)
		w.until("09:10")
		w.reclaim(w.gpus[0].id)
		w.reclaim(w.gpus[1].id)
		w.order(status.Order{Verb: "timetable/add", Name: operations.WarmUp, At: at("09:10").UnixMilli(), N: 3})
		w.order(status.Order{Verb: "timetable/add", Name: operations.WarmUp, At: at("09:25").UnixMilli(), N: 1})
		w.until("09:24")
		w.setBudget(float64(w.plan().Costs.Used)/1e6 + 7)
		w.until("09:40")
		w.wantMachines(5, 1)
	})
}

func TestTargetWaitRentsOneMachineOutsideClass(t *testing.T) {
	for name, plan := range map[string]func(*workshop){
		"no timetable":           func(*workshop) {},
		"before the first class": func(w *workshop) { w.planClassAfter(6, "09:00", "17:00", 1) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.turnOn(operations.RentingSettings{Types: []string{h100}, TargetWait: 180})
				plan(w)
				w.submitMany(60, nil)
				w.until("08:20")
				w.wantMachines(1, 1)
				if note := w.plan().Renting.TargetNote; !strings.Contains(note, "during a class") {
					w.t.Errorf("the note is %q", note)
				}
			})
		})
	}
}

func TestExtraMachinesEndWithAClassWhoseEndIsSkipped(t *testing.T) {
	inClassWithTarget(t, 180, func(w *workshop) {
		for _, s := range w.tables.Operations().Timetable.Steps {
			if !s.Done {
				w.order(status.Order{Verb: "timetable/skip", Step: s.ID})
			}
		}
		w.submitMany(120, nil)
		w.until("10:59")
		w.wantMachines(3, 3)
		w.until("11:10")
		w.wantMachines(3, 1)
	})
}

func TestWarningThatTheBudgetWillNotCoverAClass(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.mock.AddSharedVolume("models", "FIN-01", 300)
		w.turnOn(operations.RentingSettings{Types: []string{h100}, Volume: "models"})
		for week := range 3 {
			w.planClassAfter(7*week, "09:00", "17:00", 1)
		}
		w.tick(step)
		for budget, want := range map[float64]string{
			90: "",
			80: "run out during the class on Sat 15 Jan",
			60: "run out before the class on Sat 15 Jan",
			25: "run out before the class on Sat 8 Jan",
		} {
			w.setBudget(budget)
			p, warned := w.budgetWarning()
			if warned != (want != "") || !strings.Contains(p.What, want) {
				w.t.Errorf("with %v EUR: got %q, want %q", budget, p.What, want)
			}
			if missing := fmt.Sprintf("%.0f.00 EUR more", math.Ceil(w.forecastEuros()-budget)); warned && !strings.Contains(p.What, missing) {
				w.t.Errorf("%q doesn't ask for %s", p.What, missing)
			}
		}
	})
}

func TestShortBudgetSaysSlowerAndNotThatItRunsOut(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{h100}, TargetWait: 60})
		w.planClass("09:00", "17:00", 1)
		w.setBudget(45)
		w.until("09:00")
		w.submitMany(60, nil)
		w.until("09:10")
		w.wantMachines(3, 3)
		if p, warned := w.budgetWarning(); !warned || !strings.Contains(p.What, "slower") || w.plan().Costs.RunsOut != 0 {
			w.t.Errorf("the budget is expected to run out at %d: %q", w.plan().Costs.RunsOut, p.What)
		}
	})
}

func TestForecastCountsEveryMachineOfAClass(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*workshop)
		want    float64
	}{
		"within a night": {func(w *workshop) {
			w.askForANight(at("08:15"), at("12:00"))
		}, (3.75 + 2.5 + 2*overrun) * (3 + osVolume)},
		"beside a paid server without a GPU": {func(w *workshop) {
			w.connect("server", 100_000).joined = true
			w.commit(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "server", Name: "server", Roles: []cluster.Role{cluster.Gateway}}}})
		}, (3+overrun)*0.1 + 2*(2.5+overrun)*(3+osVolume)},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.turnOn(operations.RentingSettings{Types: []string{h200}})
				w.planClass("09:00", "11:00", 2)
				c.prepare(w)
				w.tick(0)
				if got := w.forecastEuros(); math.Abs(got-c.want) > 0.01 {
					w.t.Errorf("got %.2f EUR, want %.2f", got, c.want)
				}
			})
		})
	}
}

func TestForecastDoesNotKeepTheOSVolumeOfAnUnconfirmedOrder(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{h100}})
		w.planClass("09:00", "11:00", 1)
		w.planClassAfter(14, "09:00", "10:00", 1)
		w.until("08:30")
		before := w.forecastEuros()
		w.mock.Inject("POST /instances", verdamock.LostReply)
		w.tick(step)
		w.mock.Inject("GET /instances", verdamock.EmptyList)
		w.tick(step)
		w.wantMachines(1, 1)
		if after := w.forecastEuros(); math.Abs(after-before) > 0.1 {
			w.t.Errorf("the forecast went from %.2f to %.2f EUR", before, after)
		}
	})
}

func TestBudgetThatEqualsTheForecastLastsThroughTheLastClass(t *testing.T) {
	for name, diskGB := range map[string]int64{"the default OS volume": 0, "a large OS volume": 4000} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.jobTime = 12 * time.Minute
				w.turnOn(operations.RentingSettings{Types: []string{h100}, DiskGB: diskGB})
				w.planClass("09:00", "10:00", 2)
				w.planClass("11:00", "12:00", 2)
				w.tick(step)
				budget := w.forecastEuros() + 0.01
				w.setBudget(budget)
				w.until("09:00")
				w.submitMany(20, nil)
				w.until("11:59")
				w.wantMachines(4, 2)
				if c := w.plan().Costs; c.Used >= c.Budget.Amount {
					w.t.Errorf("%s is spent before the class ends", status.Money(c.Used, "EUR"))
				}
				w.until("12:20")
				if bill := w.mock.Bill().Total(); bill > budget {
					w.t.Errorf("the bill is %.2f EUR, and the forecast was %.2f", bill, budget)
				}
			})
		})
	}
}

func TestOfferedMachineWarnsOfALaterClassThatItWouldLeaveShort(t *testing.T) {
	inClassWithTarget(t, 0, func(w *workshop) {
		w.planClassAfter(7, "09:00", "12:00", 1)
		w.submitMany(60, nil)
		w.until("09:05")
		for spare, want := range map[float64]string{0.5: "run out during the class on Sat 8 Jan", 6: ""} {
			w.setBudget(w.forecastEuros() + spare)
			offer := w.plan().Renting.Extra
			if offer == nil || (offer.Shortfall == "") != (want == "") || !strings.Contains(offer.Shortfall, want) {
				w.t.Errorf("with %v EUR to spare: got %+v, want %q", spare, offer, want)
			}
			if p, warned := w.budgetWarning(); warned {
				w.t.Errorf("before the offer is accepted: %s", p.What)
			}
		}
	})
}
