package capacity_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestLateReportsRentNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		own := w.connect("studio", 0)
		w.turnOn(operations.RentingSettings{})
		w.tick(step)
		w.planClass("08:10", "09:00", 1)
		own.lateUntil = at("08:02")
		w.until("08:05")
		w.reportDelay, w.leader.dead = time.Minute, true
		w.until("08:10")
		w.wantMachines(0, 0)
		own.off = true
		w.until("08:13")
		w.wantMachines(1, 1)
	})
}

func TestReplicasThatNeverJoinAreStopped(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.neverJoins = func() bool { return true }
		w.mock.AddDeployment(verdamock.Deployment{Name: "class"})
		w.turnOn(operations.RentingSettings{Deployment: "class"})
		w.submit()
		w.until("08:30")
		w.wantNothingLeft()
		w.wantProblem("renting paused", "no container replica was ready")
	})
}

func TestAcceptedOrderWithoutCapacityTriesTheNextType(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Location: "FIN-01"})
		w.mock.FailNextBoot("no_capacity")
		w.submit()
		w.until("08:08")
		w.wantMachines(2, 1)
		if got := w.mock.Live()[0].Type; got != h100 {
			w.t.Errorf("rented %s, want %s", got, h100)
		}
	})
}

func TestOrdersThatDoNotGoThroughBackOff(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/scripts") {
				return &http.Response{StatusCode: http.StatusInternalServerError, Body: http.NoBody}, nil
			}
			return w.mock.RoundTrip(r)
		})
		w.turnOn(operations.RentingSettings{})
		w.submit()
		w.until("09:00")
		if n := len(w.plan().Renting.Machines); n < 5 || n > 10 {
			w.t.Errorf("%d orders in an hour, want 5 to 10", n)
		}
	})
}

func TestMachinesReclaimedBeforeJoiningPauseRenting(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{Spot: true})
		w.submit()
		for range 60 {
			w.tick(step)
			for _, in := range w.mock.Live() {
				w.reclaim(in.ID)
			}
		}
		w.wantMachines(3, 0)
		w.wantProblem("renting paused", "in a row")
	})
}

func TestPastCostsDoNotSpendAnExistingBudget(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.order(status.Order{Verb: "cost/budget", Amount: "10 EUR"})
		w.mock.AddForeign("other", h200, 100*time.Hour)
		w.until("08:10")
		if used := w.plan().Costs.Used; used < 500_000 || used > 1e6 {
			w.t.Errorf("%s of the budget is used", status.Money(used, "EUR"))
		}
	})
}
