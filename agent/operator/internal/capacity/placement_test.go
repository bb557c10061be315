package capacity_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const l40s = "1L40S.20V"

// planWithPrice prefers the L40S beside the shared volume, and plans a class of two machines whose
// warm-up is at 09:30.
func (w *workshop) planWithPrice(hourly float64, unlinked ...string) {
	w.t.Helper()
	w.useTemplates(unlinked...)
	w.turnOn(operations.RentingSettings{Types: []string{l40s}, Volume: "models", MaxPrice: euros(hourly)})
	w.planClass("10:00", "13:00", 2)
}

// wantCondition returns the row of a kind, whose summary or advice must contain some texts.
func (w *workshop) wantCondition(kind *condition.Kind, texts ...string) status.Problem {
	w.t.Helper()
	for _, p := range w.attention() {
		if !kind.Is(p) {
			continue
		}
		for _, text := range texts {
			if !strings.Contains(p.Summary+p.Advice, text) {
				w.t.Errorf("%q lacks %q", p.Summary+p.Advice, text)
			}
		}
		return p
	}
	w.t.Fatalf("no %s among %+v", kind.Code, w.attention())
	return status.Problem{}
}

func (w *workshop) wantRefused(o status.Order, text string) {
	w.t.Helper()
	if words, err := w.try(o); err == nil || !strings.Contains(err.Error(), text) {
		w.t.Errorf("%s: got %q, %v, want a refusal with %q", o.Verb, words, err, text)
	}
}

func TestSoldOutTypeGetsAnotherWithinThePrice(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.planWithPrice(1.5)
		w.mock.SetStock(l40s, "FIN-01", false, false)
		w.quietUntil("09:29")
		w.wantMachines(0, 0)
		w.quietUntil("10:00")
		w.wantMachines(2, 2)
		for _, in := range w.mock.Live() {
			if in.Location != "FIN-01" || len(in.Volumes) != 2 || in.Price > 1.5 || in.Spot || in.Type == "1A100.40S.22V" || in.Type == "1V100.6V" {
				t.Errorf("rented %+v", in)
			}
		}
	})
}

func TestSoldOutLocationStartsEarlyWithoutTheVolume(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.planWithPrice(1.5, "Still")
		w.mock.SetStock("", "FIN-01", false, false)
		w.until("09:15")
		w.wantMachines(0, 0)
		w.wantCondition(condition.RentingElsewhere, "will use 1 × L40S in FIN-02", "82 GB", "14 min", "0.19 EUR", "Still")
		w.until("09:18")
		w.wantMachines(2, 2)
		for _, in := range w.mock.Live() {
			if in.Location == "FIN-01" || len(in.Volumes) != 1 || !strings.Contains(in.Script, "--nfs=\n") || in.Spot {
				t.Errorf("rented %+v", in)
			}
		}
		// Neither new stock nor a new leader discards the downloads.
		w.mock.SetStock("", "FIN-01", false, true)
		w.leader.dead = true
		w.until("09:40")
		w.wantMachines(2, 2)
		if w.working() != 2 {
			t.Errorf("%d machines are ready for the class", w.working())
		}
		w.wantCondition(condition.RentingElsewhere, "is using", "Still", "FIN-01 has stock again")
		w.until("13:10")
		w.wantNothingLeft()
		w.quietUntil("13:15")
	})
}

func TestEarlyMachinesGoWithTheirClass(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.planWithPrice(1.5)
		w.leader.settingUp = func(string) bool { return true } // still downloading
		w.mock.SetStock("", "FIN-01", false, false)
		w.until("09:16")
		w.wantMachines(2, 2)
		w.order(status.Order{Verb: status.VerbRemoveDay, Name: w.plan().Days[0].Key})
		w.until("09:24")
		w.wantNothingLeft()
	})
}

func TestDownloadsDoNotUseUpTheBudget(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.planWithPrice(1.5)
		w.order(status.Order{Verb: "cost/budget", Amount: "0.75 EUR"})
		w.mock.SetStock("", "FIN-01", false, false)
		w.until("09:40")
		w.wantMachines(1, 1)
		if w.working() != 1 {
			t.Error("the budget ran out before a machine could work")
		}
	})
}

func TestOtherLocationsAreOnlyUsedWhereTheyHelpAClass(t *testing.T) {
	t.Run("jobs outside class", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			w.planWithPrice(1.5)
			w.mock.SetStock("", "FIN-01", false, false)
			w.submit()
			w.until("08:30")
			w.wantMachines(0, 0)
			w.wantCondition(condition.RentingSoldOut, "FIN-02", "only for the timetable's machines", "(spot)")
		})
	})
	t.Run("no template could run", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			w.planWithPrice(1.5, "Harbour", "Storm", "Still")
			w.mock.SetStock("", "FIN-01", false, false)
			w.until("10:00")
			w.wantMachines(0, 0)
			w.wantCondition(condition.RentingSoldOut, "no template can run")
		})
	})
	t.Run("the class ends during the download", func(t *testing.T) {
		inWorkshop(t, func(w *workshop) {
			w.planWithPrice(1.5)
			w.mock.SetStock("", "", false, false)
			w.until("12:45")
			w.mock.SetStock("", "FIN-02", false, true)
			w.until("13:00")
			w.wantMachines(0, 0)
		})
	})
}

func TestSettingsWithoutAPriceKeepTheirTypesAndLocation(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.planWithPrice(0)
		w.mock.SetStock(l40s, "FIN-01", false, false)
		w.until("09:00")
		before := w.wantCondition(condition.NoStockForClass, "in FIN-01", "L40S in FIN-02")
		w.until("10:30")
		w.wantMachines(0, 0)
		if during := w.wantCondition(condition.RentingSoldOut, "In stock"); during.Button.Action != "widen-renting" || before.Button != during.Button {
			t.Errorf("the buttons are %+v and %+v", before.Button, during.Button)
		}
		settings := w.plan().Renting.RentingSettings
		settings.MaxPrice = euros(1.5)
		w.turnOn(settings)
		w.until("10:32")
		w.wantMachines(2, 2)
	})
}

func TestNoOrderExceedsThePrice(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.turnOn(operations.RentingSettings{Volume: "models", MaxPrice: euros(1)})
		w.wantRefused(status.Order{Verb: "renting/rent", Name: h200}, "more than your highest hourly price")
		w.mock.SetStock("", "", false, false)
		w.mock.SetStock(l40s, "FIN-01", false, true)
		w.mock.SetPrice(l40s, "FIN-01", 1.01) // since the price list was read
		w.submit()
		w.until("08:05")
		w.wantMachines(0, 0)
		w.wantCondition(condition.RentingSoldOut, "1.01 EUR per hour (above your price)")
		w.mock.SetPrice(l40s, "FIN-01", 1)
		w.until("08:07")
		w.wantMachines(1, 1)

		w.turnOn(operations.RentingSettings{Volume: "models", MaxPrice: euros(0.9)})
		w.wantCondition(condition.RentalOverPrice, "1.00 EUR")
	})
}

func TestBadPricesAreRefused(t *testing.T) {
	for want, price := range map[string]jobs.Price{
		"above 0": euros(-1), "up to 1000": euros(1e9), "in EUR": {Hour: 3e6, Currency: "AUD"},
		"the cheapest GPU that fits your templates costs 0.43 EUR": euros(0.2), "Enter the highest hourly price": {},
	} {
		inWorkshop(t, func(w *workshop) {
			w.useTemplates()
			w.wantRefused(status.Order{Verb: "renting/on", Amount: "50 EUR", Renting: &operations.RentingSettings{MaxMachines: 1, MaxPrice: price}}, want)
		})
	}
	synctest.Test(t, func(t *testing.T) {
		w := newWorkshop(t, 1, operations.MaxPriceLevel-1)
		w.wantRefused(status.Order{Verb: "renting/on", Amount: "50 EUR", Renting: &operations.RentingSettings{MaxMachines: 1, MaxPrice: euros(2)}}, "Upgrade")
	})
}

func TestForecastAndReserveUseTheHighestPrice(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.planWithPrice(2)
		w.tick(step)
		costs := w.plan().Costs
		// Two machines for 3.75 hours at 0.81 EUR, or 20 minutes longer at 2 EUR, and storage.
		expected, highest := float64(costs.Forecast["EUR"])/1e6, float64(costs.ForecastAtMaxPrice["EUR"])/1e6
		if expected < 6.04 || expected > 6.7 || highest < 16.33 || highest > 17 {
			t.Errorf("expected %.2f, and %.2f at the highest price", expected, highest)
		}
		settings := w.plan().Renting.RentingSettings
		settings.TargetWait = 180
		w.turnOn(settings)
		reserve := 500 - float64(w.leader.money.Outlook().Planned(spending.Extra).Forecast().Left)/1e6
		if reserve < highest-0.01 || reserve > highest+0.01 {
			t.Errorf("the reserve is %.2f, want %.2f", reserve, highest)
		}
	})
}

func TestEachReasonForNotRentingHasItsOwnFix(t *testing.T) {
	for _, c := range []struct {
		kind         *condition.Kind
		status       int
		body, button string
	}{
		{condition.VerdaRejected, 401, `{"code":"unauthorized_request","message":"Invalid client"}`, "Replace credentials"},
		{condition.RentingNoFunds, 402, `{"code":"insufficient_funds","message":"Not enough funds"}`, "Open Verda console"},
		{condition.RentingOverQuota, 400, `{"code":"invalid_request","message":"GPU quota exceeded"}`, "Open Verda console"},
		{condition.RentingSoldOut, 503, `{"code":"service_unavailable","message":"Not enough resources"}`, "Budget and GPUs"},
		{condition.RentingFailing, 400, `{"code":"something_new","message":"No"}`, "Budget and GPUs"},
	} {
		t.Run(c.kind.Code, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.planWithPrice(1)
				w.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
					if c.status == 401 || r.Method == "POST" && strings.HasSuffix(r.URL.Path, "/instances") {
						return &http.Response{StatusCode: c.status, Body: io.NopCloser(strings.NewReader(c.body))}, nil
					}
					return w.mock.RoundTrip(r)
				})
				w.until("10:00")
				if p := w.wantCondition(c.kind); p.Button.Label != c.button || len(w.attention()) != 1 {
					t.Errorf("got %+v", w.attention())
				}
				w.transport = w.mock
				w.until("10:10")
				w.wantMachines(2, 2)
			})
		})
	}
}

func TestRentalCheckGetsTheMachineThatAnOrderWould(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.useTemplates()
		w.turnOn(operations.RentingSettings{Volume: "models", MaxPrice: euros(2)})
		next, err := w.leader.controller.NextPlacement(orders.Offer{})
		w.order(status.Order{Verb: "renting/rent"})
		if row := w.plan().Renting.Machines[0]; err != nil || row.Type != next.Type.Name || row.Price != next.Price {
			t.Errorf("previewed %+v, %v, and rented %+v", next, err, row)
		}
		if words := w.order(status.Order{Verb: capacity.VerbDryRun}); !strings.Contains(words, next.Type.Name) {
			t.Errorf("the dry run says %q", words)
		}
	})
}
