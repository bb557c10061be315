package capacity_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// withBalance plans a class of one H100 from 09:00 to 10:00. Four days of its volume cost 5.79 EUR.
func withBalance(t *testing.T, balance float64, test func(*workshop)) {
	t.Helper()
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.mock.SetBalance(balance)
		w.turnOn(operations.RentingSettings{Types: []string{h100}, MaxPrice: euros(highestPrice), Volume: "models"})
		w.planClass("09:00", "10:00", 1)
		w.tick(step)
		test(w)
	})
}

func TestLowBalanceStopsRentingUntilItIsOverriddenForOneClass(t *testing.T) {
	withBalance(t, 10, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Types: []string{h100}, Volume: "models"}) // no cheaper type
		w.planClass("13:00", "14:00", 1)
		if p := w.wantCondition(condition.VerdaBalanceLow, "Sat 08:30", "Add at least 8.00 EUR"); p.Alternative.Action != "ignore-balance" {
			t.Errorf("got the button %+v", p.Alternative)
		}
		w.submit()
		w.until("08:35")
		w.wantMachines(0, 0)
		w.wantCondition(condition.RentingNoFunds, "no more GPUs can be rented")
		w.wantWords(w.waitingReasons()[0], "isn't enough money")

		w.order(status.Order{Verb: "renting/ignore-balance"})
		w.turnOn(w.plan().Renting.RentingSettings)
		w.leader.dead = true
		w.until("09:55")
		w.order(status.Order{Verb: status.VerbMoveDay, Name: w.plan().Days[0].Key, Until: at("10:15").UnixMilli()})
		w.until("10:14")
		w.wantMachines(1, 1)
		w.wantCondition(condition.VerdaBalanceLow, "you chose to keep renting")
		w.until("13:05")
		w.wantMachines(1, 0)
	})
}

func TestOverridingTheBalanceNeedsAClassAndUpgradedServers(t *testing.T) {
	for level, want := range map[uint32]string{operations.SpendingRuleLevel: "starts within a day", operations.SpendingRuleLevel - 1: "upgraded"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorkshop(t, 1, level)
			w.turnOn(operations.RentingSettings{})
			w.wantRefused(status.Order{Verb: "renting/ignore-balance"}, want)
		})
	}
}

func TestUnreadableBalanceStopsNothing(t *testing.T) {
	withBalance(t, 10, func(w *workshop) {
		w.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.Path, "/balance") {
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, nil
			}
			return w.mock.RoundTrip(r)
		})
		w.until("08:35")
		if live := w.mock.Live(); len(live) != 1 || live[0].Type != h100 {
			t.Errorf("want one H100:%s", w.describeRows())
		}
	})
}

func TestBalanceCoversTheLongestJobs(t *testing.T) {
	for name, s := range map[string]operations.RentingSettings{
		"machines": {Types: []string{h100}}, "containers": {Types: []string{h100}, Containers: true}, "a deployment": {Deployment: "class"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.useTemplates()
				w.jobTime = 110 * time.Minute
				if s.Deployment != "" {
					w.mock.AddDeployment(verdamock.Deployment{Name: s.Deployment})
				}
				w.mock.SetBalance(30)
				w.turnOn(s)
				w.planClass("08:30", "17:00", 3)
				w.submitMany(12, nil)
				w.until("13:00")
				if left := 30 - w.mock.Bill().Total(); left < 96*w.mock.Rate().Shared || left == 0 || w.counts().Done < 2 || len(w.cutOff) > 0 {
					t.Errorf("%.2f EUR is left after the jobs %+v; cut off: %q", left, w.counts(), w.cutOff)
				}
			})
		})
	}
}

func TestPracticeWaitsButHerOwnClickGoesAhead(t *testing.T) {
	for name, c := range map[string]struct {
		balance, budget float64
		why, shortfall  string
	}{
		"budget":  {1000, 35, "the budget is reserved", "run out during the class on Tue 4 Jan"},
		"balance": {45, 500, "Verda balance is reserved", "balance needs about"},
	} {
		t.Run(name, func(t *testing.T) {
			withBalance(t, c.balance, func(w *workshop) {
				w.order(status.Order{Verb: status.VerbRemoveDay, Name: w.plan().Days[0].Key})
				w.planClassAfter(3, "09:00", "15:00", 2)
				w.setBudget(c.budget)
				w.submit()
				w.until("08:10")
				w.wantMachines(0, 0)
				w.wantCondition(condition.PracticeWaiting, c.why)
				w.wantWords(w.waitingReasons()[0], "reserved for classes")

				var preview status.Plan
				w.leader.controller.Show(&preview, status.Order{Name: h100, Until: at("12:00").UnixMilli()})
				w.wantWords(preview.Renting.Shortfall, c.shortfall)
				w.wantWords(w.order(status.Order{Verb: "renting/rent", Until: at("12:00").UnixMilli()}), c.shortfall)
				w.until("08:30")
				w.wantMachines(1, 1)
			})
		})
	}
}

func TestDeletedVolumeIsNamed(t *testing.T) {
	withBalance(t, 100, func(w *workshop) {
		w.until("08:32")
		w.mock.SetBalance(0)
		w.until("08:45")
		w.wantCondition(condition.VolumeDeleted, "volume models has been deleted", "trash")
		w.mock.SetBalance(100)
		w.until("08:50")
		if live := w.mock.Live(); len(live) != 1 || live[0].Type != h100 || instanceOffer(live[0]).volume {
			t.Errorf("after a top-up, want an H100 without the volume:%s", w.describeRows())
		}
	})
}

func TestLackOfFundsIsNoOffersFailure(t *testing.T) {
	withBalance(t, 0.3, func(w *workshop) {
		w.order(status.Order{Verb: "renting/ignore-balance"})
		w.until("08:42")
		w.wantCondition(condition.RentingNoFunds)
		w.mock.SetBalance(100)
		w.until("08:48")
		w.wantMachines(1, 1)
		for _, row := range w.plan().Renting.Machines {
			if row.Type != h100 || row.WithoutVolume {
				t.Fatalf("another offer was tried:%s", w.describeRows())
			}
		}
	})
}

func TestSpotWithoutAFallbackIsReportedAndKeepsItsPrice(t *testing.T) {
	for price, warned := range map[float64]bool{0: true, 0.8: true, highestPrice: false} {
		inWorkshop(t, func(w *workshop) {
			w.turnOn(operations.RentingSettings{Types: []string{h100}, Spot: true, MaxPrice: euros(price)})
			w.planClassAfter(5, "09:00", "10:00", 1)
			w.tick(step)
			if warned {
				w.wantCondition(condition.NoOnDemandFallback, "1 × H100 on demand", "2.03 EUR")
			} else if all := w.problems(); len(all) != 0 {
				t.Errorf("got %+v", all)
			}
			if got := w.plan().Renting.MaxPrice.Hour; got != euros(price).Hour {
				t.Errorf("the price changed from %.2f to %d", price, got)
			}
		})
	}
}

func TestDryRunOfARehearsalUsesItsQuote(t *testing.T) {
	withBalance(t, 100, func(w *workshop) {
		w.mock.SetStock("", "FIN-01", false, false)
		w.order(status.Order{Verb: "renting/refresh"})
		quote, err := w.leader.controller.NextPlacement(orders.Offer{})
		if err != nil {
			t.Fatal(err)
		}
		dryRun := status.Order{Verb: "renting/rent", Name: quote.Type.Name, DryRun: true, Rehearse: true}
		w.wantWords(w.order(dryRun), quote.Type.Name, quote.Location)
		w.setBudget(0.1)
		w.wantRefused(dryRun, "too little of the budget")
	})
}

func TestExtendingAClassKeepsOrRegainsItsMachine(t *testing.T) {
	for clock, created := range map[string]int{"09:45": 1, "09:55": 1, "10:02": 1, "10:50": 2} {
		withBalance(t, 100, func(w *workshop) {
			w.jobTime = 30 * time.Minute
			w.until("09:40")
			w.submit()
			w.until(clock)
			w.order(status.Order{Verb: status.VerbMoveDay, Name: w.plan().Days[0].Key, Until: at("11:30").UnixMilli()})
			for until, mode := range []policy.ClassMode{policy.FreeRun, policy.WindDown} {
				w.until([]string{"11:15", "11:25"}[until])
				w.wantMachines(created, 1)
				if got := w.view().Class.Mode; got != mode && (got != "" || mode != policy.FreeRun) || w.serving() != 1 {
					t.Errorf("extended at %s: the mode is %q, with %d machines accepting jobs", clock, got, w.serving())
				}
			}
			w.until("12:31")
			w.wantNothingLeft()
			w.wantRefused(status.Order{Verb: status.VerbMoveDay, Name: w.plan().Days[0].Key, Until: at("13:00").UnixMilli()}, "already finished")
		})
	}
}

func TestServerAtVerdaCannotBeAdopted(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		for name, typeName := range map[string]string{"server": h100, "cpu": "CPU.4V.16G", "gpu": h100} {
			w.mock.AddForeign(name, typeName, 0)
		}
		w.commit(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "server", Name: "server", Roles: []cluster.Role{cluster.Queue}, Level: state.Level}, Incarnation: "first"}})
		w.turnOn(operations.RentingSettings{})
		for _, item := range w.plan().Renting.Account {
			if item.Adoptable != (item.Name == "gpu") || (item.Server != "") != (item.Name == "server") {
				t.Errorf("got %+v", item)
			}
		}
	})
}

func TestFailedContainerShowsItsOwnOutput(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.fault, w.containerOutput = fault{symptom: lateError}, "curl: (6) Could not resolve host"
		w.turnOn(operations.RentingSettings{Containers: true})
		w.submit()
		w.until("08:08")
		if got := w.plan().Renting.Machines[0].Log; got != w.containerOutput {
			t.Errorf("got the log %q", got)
		}
	})
}
