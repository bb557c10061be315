package capacity_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/internal/forms"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// obey adds the amount that the warning about the balance names.
func (w *workshop) obey(texts ...string) {
	w.t.Helper()
	var amount float64
	_, advice, _ := strings.Cut(w.wantCondition(condition.VerdaBalanceLow, texts...).Summary, "Add at least ")
	if _, err := fmt.Sscanf(advice, "%f EUR", &amount); err != nil {
		w.t.Fatalf("%q: %v", advice, err)
	}
	w.mock.SetBalance(float64(w.plan().Renting.Balance["EUR"])/1e6 + amount)
	w.order(status.Order{Verb: "renting/refresh"})
	w.wantNoBalanceWarning()
}

func (w *workshop) wantNoBalanceWarning() {
	w.t.Helper()
	if i := slices.IndexFunc(w.problems(), condition.VerdaBalanceLow.Is); i >= 0 {
		w.t.Errorf("at %s: %s", time.Now().UTC(), w.problems()[i].Summary)
	}
}

func (w *workshop) passDays(n int) {
	for range 2 * n {
		w.tick(12 * time.Hour)
	}
	w.tick(step)
}

func (w *workshop) wantRented(n int) {
	w.t.Helper()
	if got := len(slices.DeleteFunc(w.mock.Live(), func(in verdamock.Instance) bool { return in.Foreign })); got != n {
		w.t.Fatalf("at %s, %d machines are rented, want %d:%s", time.Now().UTC(), got, n, w.describeRows())
	}
}

func (w *workshop) askForANight(from, until time.Time) {
	w.planNight(from, until)
	for i := range 200 {
		job := w.newJob()
		job.ID.User = cluster.User(fmt.Sprint("user", i%20))
		w.commit(&dailies.Ask{Wish: dailies.Wish{Job: job, Draft: fmt.Sprint(i, ".mp4"), Guess: 60_000}})
	}
}

// The volume costs 1.45 EUR a day, so 46 EUR last until 2 February.
func TestOneTopUpReachesTheClassAfterALongGap(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.mock.SetBalance(46)
		w.turnOn(operations.RentingSettings{Types: []string{h100}, Volume: "models"})
		w.planClassAfter(50, "09:00", "13:00", 2)
		w.passDays(17)
		w.wantNoBalanceWarning()
		w.passDays(1)
		w.obey("could happen on Wed 2 Feb", "end of the class on Sun 20 Feb")
		w.passDays(32)
		w.wantNoBalanceWarning()
		for end := at("12:59").AddDate(0, 0, 50); time.Now().Before(end); {
			w.tick(step)
		}
		w.wantRented(2)
	})
}

func TestStorageWithoutAClassIsWarnedOfTwoWeeksAhead(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.mock.SetBalance(19)
		w.tick(step)
		w.obey("could happen on Fri 14 Jan")
	})
}

func TestHerOwnGPULeavesTheClassItsMachines(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.mock.SetBalance(140)
		w.turnOn(operations.RentingSettings{Types: []string{h100}, Volume: "models"})
		w.planClass("09:00", "13:00", 2)
		w.until("10:00")
		w.mock.AddForeign("her-test", h100, 0)
		w.until("12:59")
		w.wantRented(2)
		w.wantNoBalanceWarning()
		w.until("13:05")
		w.wantCondition(condition.VerdaBalanceLow, "her-test", "empty around Mon 3 Jan")
		w.wantCondition(condition.InstanceUnused, "her-test", "empty around Mon 3 Jan")
	})
}

func TestHerOwnGPUTakesTheLastMachineOnlyAfterAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		balance, budget float64
		warning         *condition.Kind
	}{"balance": {32, 500, condition.VerdaBalanceLow}, "budget": {500, 24, condition.BudgetBelowTimetable}} {
		t.Run(name, func(t *testing.T) {
			withBalance(t, c.balance, func(w *workshop) {
				w.order(status.Order{Verb: status.VerbMoveDay, Name: w.plan().Days[0].Key, Until: at("17:00").UnixMilli()})
				w.setBudget(c.budget)
				w.until("10:00")
				w.mock.AddForeign("her-test", h100, 0)
				w.until("10:05")
				w.wantCondition(c.warning, "her-test")
				w.until("13:30") // By now, neither is spent.
				w.wantRented(1)
				w.until("16:00")
				w.wantRented(0)
			})
		})
	}
}

func TestNightLeavesEnoughForTheNextClass(t *testing.T) {
	for name, c := range map[string]struct{ balance, budget float64 }{"budget": {500, 55}, "balance": {65, 500}} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.useTemplates()
				w.mock.SetBalance(c.balance)
				w.turnOn(operations.RentingSettings{Types: []string{h100}, Volume: "models"})
				w.setBudget(c.budget)
				w.planClass("09:00", "13:00", 2)
				w.planClass("+09:00", "+13:00", 2)
				if name == "balance" { // She can top up before this one.
					w.planClassAfter(2, "09:00", "13:00", 2)
				}
				w.until("12:50")
				w.askForANight(at("13:00"), at("+07:00"))
				w.until("+06:00")
				if done := w.counts().Done; done < 10 || done == 200 {
					t.Errorf("the night made %d renders", done)
				}
				w.wantCondition(condition.PracticeWaiting, "reserved")
				for _, clock := range []string{"+09:00", "+12:59"} {
					w.until(clock)
					w.wantRented(2)
				}
			})
		})
	}
}

func TestTopUpAndKeepRentingCoverAScheduledNight(t *testing.T) {
	for name, act := range map[string]func(*workshop){
		"top up":       func(w *workshop) { w.obey("end of the class on Sat 8 Jan") },
		"keep renting": func(w *workshop) { w.order(status.Order{Verb: "renting/ignore-balance"}) },
	} {
		t.Run(name, func(t *testing.T) {
			withBalance(t, 20, func(w *workshop) {
				w.planClassAfter(7, "09:00", "10:00", 1)
				w.planNight(at("20:00"), at("23:00"))
				w.until("09:30")
				act(w)
				w.askForANight(at("20:00"), at("23:00"))
				w.until("22:50")
				w.wantRented(1)
			})
		})
	}
}

func TestKeepRentingDoesNotCoverANightThatIsScheduledLater(t *testing.T) {
	withBalance(t, 24, func(w *workshop) {
		w.planClass("+09:00", "+10:00", 1)
		w.order(status.Order{Verb: "renting/ignore-balance"})
		w.until("11:00")
		w.askForANight(at("18:00"), at("+07:00"))
		w.until("+09:55")
		w.wantRented(1)
	})
}

func TestNightLeavesTheBalanceForBothClassesOfTheNextDay(t *testing.T) {
	withBalance(t, 42, func(w *workshop) {
		w.planClass("+09:00", "+11:00", 1)
		w.planClass("+13:00", "+18:00", 1)
		w.askForANight(at("20:00"), at("+07:00"))
		w.until("+17:55")
		w.wantRented(1)
	})
}

func TestAdvisedAmountsPayForAWholeNight(t *testing.T) {
	for name, obey := range map[string]func(*workshop){
		"balance": func(w *workshop) {
			w.mock.SetBalance(20)
			w.until("12:05")
			w.obey()
		},
		"budget": func(w *workshop) {
			w.setBudget(15)
			var missing float64
			_, advice, _ := strings.Cut(w.wantCondition(condition.BudgetBelowTimetable).Summary, "They need about ")
			if _, err := fmt.Sscanf(advice, "%f EUR", &missing); err != nil {
				w.t.Fatal(advice, err)
			}
			w.setBudget(15 + missing)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withBalance(t, 500, func(w *workshop) {
				w.planClass("+09:00", "+10:00", 1)
				w.until("12:00")
				w.askForANight(at("18:00"), at("23:00"))
				obey(w)
				w.until("22:55")
				w.wantMachines(2, 1)
			})
		})
	}
}

func TestAdviceForALaterClassSaysToDeleteHerOwnGPU(t *testing.T) {
	withBalance(t, 20, func(w *workshop) {
		w.planClass("+09:00", "+13:00", 1)
		w.until("11:00")
		w.mock.AddForeign("her-test", h100, 0)
		w.until("11:05")
		w.wantCondition(condition.VerdaBalanceLow, "and delete her-test to reach the end of the class on Sun 2 Jan")
	})
}

func TestHerOwnClickNearTheReserveWarnsAndGoesAhead(t *testing.T) {
	withBalance(t, 10, func(w *workshop) {
		w.wantWords(w.order(status.Order{Verb: "renting/rent", Until: at("+08:00").UnixMilli()}), "won't cover four days")
		w.until("09:30")
		w.wantRented(1)
		w.until("12:00") // The last day of storage is kept even from her.
		w.wantRented(0)
		w.wantRefused(status.Order{Verb: "renting/rent"}, "Verda balance")
		if w.mock.Rate().Shared == 0 {
			t.Error("the volume is gone")
		}
	})
}

func withPlannedCourse(t *testing.T, choice entries, test func(*instructor)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := plainCohort().newInstructor(t)
		d.pass(1)
		d.planCourse(choice)
		d.pass(2)
		test(d)
	})
}

func (d *instructor) estimate() string {
	e := d.plan().Costs.Course
	return e.Summary + " " + e.Detail
}

func TestEstimateFollowsTheRehearsalAndTheClassList(t *testing.T) {
	withPlannedCourse(t, entries{}, func(d *instructor) {
		d.wantWords(d.estimate(), "20 people will usually wait under a minute, on 3 × H100", "guess until you rehearse")
		preview, err := d.forms().PreviewRenting(t.Context(), forms.Request{Form: "course"})
		if e := d.plan().Costs.Course; err != nil || preview.Course.Summary != e.Summary || preview.Course.Detail != e.Detail {
			t.Errorf("the dialog shows %+v, and Plan %+v: %v", preview.Course, e, err)
		}
		if blank, err := d.forms().PreviewRenting(t.Context(), forms.Request{Form: "course", Fields: map[string]string{"max": ""}}); err != nil || blank.Course != nil {
			t.Errorf("without a maximum, the dialog shows %+v: %v", blank.Course, err)
		}
		guessed := d.forecastEuros()
		d.course.video = 20
		d.rehearse()
		d.pass(2)
		d.wantWords(d.estimate(), "on 1 × H100", "measured in your rehearsal")
		measured, budget := d.forecastEuros(), float64(d.plan().Costs.Budget.Amount)/1e6
		d.setBudget(measured + 1)
		d.wantWords(d.estimate(), "on 1 × H100", "To add GPUs if waits get longer")
		var enough float64
		_, advice, _ := strings.Cut(d.plan().Costs.Course.Detail, "raise the budget to ")
		if _, err := fmt.Sscanf(advice, "%f EUR", &enough); err != nil {
			d.t.Fatal(advice, err)
		}
		d.setBudget(enough + 0.25)
		d.wantWords(d.estimate(), "GPUs are added as needed", fmt.Sprintf("stop at %.2f EUR", enough+0.25))
		d.setBudget(budget)
		d.people = 50
		d.commit(&people.Put{Name: "newcomer", Hash: "hash"})
		d.refresh()
		d.tick(time.Second)
		d.wantWords(d.estimate(), "50 people")
		d.pass(2)
		d.wantWords(d.estimate(), "50 people", "on 3 × H100")
		if measured > guessed/2 || d.forecastEuros() < 2*measured {
			t.Errorf("the cost went from %.0f to %.0f and %.0f", guessed, measured, d.forecastEuros())
		}
	})
}

func TestCheaperTypeIsNamedAndRehearsedUntilTheBudgetIsRaised(t *testing.T) {
	withPlannedCourse(t, entries{budget: 130}, func(d *instructor) {
		d.rehearse()
		d.setBudget(25)
		d.pass(2)
		if p := d.wantCondition(condition.BudgetBelowTimetable, "slower GPU, 1 × A100", "haven't rehearsed"); p.Alternative.Action != "rehearse-on-rental" {
			t.Errorf("it offers %+v", p.Alternative)
		}
		d.wantWords(d.rehearse(), "A100")
		d.pass(2)
		if e := d.plan().Costs.Course; e.Unrehearsed || !e.Measured {
			t.Errorf("after the rehearsal: %+v", e)
		}
		var least float64
		_, advice, _ := strings.Cut(d.estimate(), "budget. At ")
		if _, err := fmt.Sscanf(advice, "%f EUR", &least); err != nil {
			t.Fatal(advice, err)
		}
		for budget, isShort := range map[float64]bool{least: false, 0.85 * least: true} {
			if d.setBudget(budget); d.plan().Costs.Course.Short != isShort {
				t.Errorf("after advising %.0f EUR, with %.0f: %s", least, budget, d.estimate())
			}
		}
		d.setBudget(130)
		d.wantWords(d.estimate(), "× H100")
	})
}

func TestBudgetThatRunsOutNamesTheAmountThatFinishesTheCourse(t *testing.T) {
	withPlannedCourse(t, entries{}, func(d *instructor) {
		d.setBudget(6)
		var toFinish, enough float64
		_, advice, _ := strings.Cut(d.estimate(), "Raise the budget to ")
		if _, err := fmt.Sscanf(advice, "%f EUR, which includes a margin, or plan less. At %f EUR", &toFinish, &enough); err != nil {
			t.Fatal(advice, err)
		}
		const nightMargin = 6.5 // two and a half hours of one machine, and rounding
		if cost := float64(d.plan().Costs.Course.Cost["EUR"]) / 1e6; toFinish > cost+nightMargin {
			t.Errorf("it asks for %.0f EUR for a timetable of %.0f", toFinish, cost)
		}
		if d.setBudget(toFinish); d.plan().Costs.RunsOut != 0 {
			t.Errorf("with %.0f EUR: %s", toFinish, d.estimate())
		}
		if d.setBudget(enough); d.plan().Costs.Course.Short {
			t.Errorf("with %.0f EUR: %s", enough, d.estimate())
		}
	})
}

func TestWithoutATargetNewDaysOpenWithTheSuggestedNumber(t *testing.T) {
	withPlannedCourse(t, entries{fields: map[string]string{"target": "", "max": "4", "machines": "3"}}, func(d *instructor) {
		d.course.video = 20
		d.rehearse()
		d.pass(2)
		d.wantWords(d.estimate(), "on 3 × H100", "suggested number of machines is 1")
		if v, err := d.forms().Open(t.Context(), forms.Request{Form: "class-days"}); v.Fields["machines"] != "1" || err != nil {
			t.Errorf("got %v, %v", v.Fields, err)
		}
	})
}

func TestRefusedDaysSaveNoBudget(t *testing.T) {
	withPlannedCourse(t, entries{budget: 130}, func(d *instructor) {
		_, err := d.forms().Save(t.Context(), forms.Request{Form: "course", Fields: map[string]string{"budget": "900", "date": "2000-01-02"}})
		if budget := d.plan().Costs.Budget.Amount; err == nil || budget != 130e6 {
			t.Errorf("got %v and a budget of %d", err, budget)
		}
	})
}

// Each day of the plain course makes about 730 takes with enough machines, and 330 with one.
func TestSimulatedTrapsOfACourse(t *testing.T) {
	race.SkipSlow(t)
	isNow := func(day int, clock string) bool {
		since := time.Since(at(clock).AddDate(0, 0, day))
		return since >= 0 && since < step
	}
	var own string
	for name, c := range map[string]struct {
		entries
		fewestTakes int // on any day
	}{
		"short money is shared between the days": {entries{budget: 65}, 400},
		"she tops up as advised each morning": {entries{budget: 130, prepare: func(d *instructor) { d.mock.SetBalance(10) }, each: func(d *instructor) {
			if isNow(1, "08:15") || isNow(2, "08:15") || isNow(3, "08:15") {
				d.obey()
			}
		}}, 650},
		"a night": {entries{budget: 105, each: func(d *instructor) {
			if isNow(1, "12:40") {
				d.askForANight(at("+13:00"), at("+07:00").AddDate(0, 0, 1))
			}
		}}, 650},
		"her own GPU for two hours": {entries{budget: 130, each: func(d *instructor) {
			if isNow(1, "10:00") {
				own = d.mock.AddForeign("her-test", h100, 0)
			} else if isNow(1, "12:00") {
				d.mock.Reclaim(own)
			}
		}}, 650},
	} {
		t.Run(name, func(t *testing.T) {
			got := plainCohort().play(t, c.entries)
			if t.Logf("%v takes for %.0f EUR", got.dayTakes, got.bill); slices.Min(got.dayTakes) < c.fewestTakes || got.withoutGPU > 0 || got.bill > c.budget {
				t.Errorf("%.0f min without a GPU: %s", got.withoutGPU, got.days)
			}
		})
	}
}

func TestEstimateOnlyPromisesMachinesThatTheBudgetAllows(t *testing.T) {
	race.SkipSlow(t)
	c := plainCohort()
	c.hours, c.present = 1, []int{20, 20}
	for _, budget := range []float64{30, 40, 50, 0} { // 0 accepts the suggestion.
		var promised *status.CourseEstimate
		most := 0
		c.play(t, entries{
			budget: budget, fields: map[string]string{"price": "7"},
			prepare: func(d *instructor) { d.pass(2); promised = d.plan().Costs.Course },
			each: func(d *instructor) {
				if time.Now().Before(at("09:00").AddDate(0, 0, 2).Add(-2 * time.Hour)) {
					most = max(most, len(d.mock.Live()))
				}
			},
		})
		if !promised.Short && most < 2 || promised.Short && budget == 0 {
			t.Errorf("with a budget of %.0f, the first class had %d machines after this promise: %s %s", budget, most, promised.Summary, promised.Detail)
		}
	}
}

func TestAFewOvernightRendersAreForecastAndAdvisedByTheirLength(t *testing.T) {
	withBalance(t, 500, func(w *workshop) {
		w.planClass("+09:00", "+10:00", 1)
		w.until("12:00")
		classes := w.forecastEuros()
		w.setBudget(classes + 1)
		for i := range 3 {
			w.commit(&dailies.Ask{Wish: dailies.Wish{Job: w.newJob(), Draft: fmt.Sprint(i, ".mp4"), Guess: 60_000}})
		}
		needed := float64(w.plan().Costs.NightBudget["EUR"]) / 1e6
		if needed <= classes+1 || needed > classes+7 {
			t.Fatalf("three renders need a budget of %.2f beside classes of %.2f", needed, classes)
		}
		w.planNight(at("18:00"), at("+07:00"))
		if p := w.wantCondition(condition.BudgetBelowTimetable, "may not start"); p.Button.Action != "schedule-overnight" {
			t.Errorf("its button is %+v", p.Button)
		}
		if night := w.forecastEuros() - classes; night <= 0 || night > 2 {
			t.Errorf("the night adds %.2f EUR to the forecast", night)
		}
		w.setBudget(needed)
		if more := w.plan().Costs.NightBudget; more != nil {
			t.Errorf("after following the advice, it asks for %v", more)
		}
		w.until("18:02")
		w.wantRented(1)
		for range 10 {
			if w.tick(time.Minute); w.plan().Costs.NightBudget != nil {
				t.Fatalf("it asks for more at %v", time.Now())
			}
		}
	})
}

func TestLeastAdvisedBudgetPaysForAShortNightBetweenClasses(t *testing.T) {
	withBalance(t, 500, func(w *workshop) {
		w.planClass("13:00", "14:00", 1)
		w.planClass("+09:00", "+10:00", 1)
		w.until("12:00")
		w.setBudget(1)
		var least float64
		_, advice, _ := strings.Cut(w.plan().Costs.Course.Detail, "Raise the budget to ")
		if _, err := fmt.Sscanf(advice, "%f EUR", &least); err != nil {
			t.Fatal(advice, err)
		}
		w.setBudget(least)
		w.until("13:55")
		w.commit(&dailies.Ask{Wish: dailies.Wish{Job: w.newJob(), Draft: "rain.mp4", Guess: 60_000}})
		if more := w.plan().Costs.NightBudget; more != nil {
			t.Errorf("after advising %.0f EUR, it asks for %v", least, more)
		}
	})
}

func TestBudgetAdvisedInClassPaysForANightAfterIt(t *testing.T) {
	withBalance(t, 500, func(w *workshop) {
		w.planClass("13:00", "17:00", 1)
		w.planClass("+09:00", "+10:00", 1)
		w.until("13:05")
		w.setBudget(w.forecastEuros() + 1)
		for i := range 60 {
			w.commit(&dailies.Ask{Wish: dailies.Wish{Job: w.newJob(), Draft: fmt.Sprint(i, ".mp4"), Guess: 60_000}})
		}
		w.setBudget(float64(w.plan().Costs.NightBudget["EUR"]) / 1e6)
		w.planNight(at("17:00"), at("+07:00"))
		if more := w.plan().Costs.NightBudget; more != nil {
			t.Errorf("after following the advice, it asks for %v", more)
		}
	})
}

// The instructor presses the main buttons of End class, and then leaves the workshop alone.
func TestBudgetAdvisedAtTheEndOfClassKeepsItsGPUForTheRenders(t *testing.T) {
	nextClasses := map[string][]string{"none": nil, "at once": {"17:30", "18:30"}, "tomorrow": {"+09:00", "+10:00"}}
	for name, next := range nextClasses {
		for _, end := range []string{"13:30", "16:55"} {
			t.Run(name+" "+end, func(t *testing.T) {
				withBalance(t, 500, func(w *workshop) {
					w.planClass("13:00", "17:00", 1)
					if next != nil {
						w.planClass(next[0], next[1], 1)
					}
					w.until(end)
					w.setBudget(w.forecastEuros() + 0.05)
					w.askOvernight()
					w.askOvernight()
					advised, rentals := w.plan().Costs.NightBudget["EUR"], len(w.mock.Instances())
					w.planNight(time.Now(), at("+07:00"))
					if advised > 0 {
						w.setBudget(float64(advised) / 1e6)
					}
					days := w.plan().Days
					today := slices.IndexFunc(days, func(d status.ClassDay) bool { return d.Until == at("17:00").UnixMilli() })
					w.order(status.Order{Verb: status.VerbRemoveDay, Name: days[today].Key})
					w.until(time.Now().Add(time.Minute).Format("15:04"))
					if more := w.plan().Costs.NightBudget; more != nil {
						t.Errorf("after following the advice, it asks for %v", more)
					}
					if live, all := w.mock.Live(), w.mock.Instances(); len(live) != 1 || len(all) != rentals {
						t.Errorf("%d machines are rented and %d are new, want only the class's", len(live), len(all)-rentals)
					}
				})
			})
		}
	}
}
