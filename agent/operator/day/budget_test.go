package day_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// withEuroMachine runs a test in a workshop whose machine has cost 2 EUR per hour for an hour.
func withEuroMachine(t *testing.T, test func(*testing.T, *shop)) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.rent("gpu1")
		s.meter(time.Hour)
		test(t, s)
	})
}

func (s *shop) meter(d time.Duration) {
	for end := time.Now().Add(d); ; time.Sleep(time.Minute) {
		if s.must("", s.money.Round(s.t.Context())); !time.Now().Before(end) {
			return
		}
	}
}

func (s *shop) concern(cause string) status.Problem {
	all := s.money.Concerns()
	if i := slices.IndexFunc(all, func(p status.Problem) bool { return p.Cause == cause }); i >= 0 {
		return all[i]
	}
	return status.Problem{}
}

func (s *shop) wantBudget(entered, counted string) {
	s.t.Helper()
	b := s.costs().Budget
	if got, gotCounted := status.Money(b.Entered()), status.Money(b.Amount, b.Currency); got != entered || gotCounted != counted {
		s.t.Errorf("budget of %s counted as %s; want %s as %s", got, gotCounted, entered, counted)
	}
}

// store commits what an earlier release would have left in the ledger.
func (s *shop) store(amount int64, currency string, rate int64) {
	display := operations.DisplayRate{From: "EUR", Currency: "AUD", Rate: rate}
	s.must("", s.Commit(cluster.ActedBy(s.t.Context(), "admin"), &operations.SetBudget{Budget: operations.Budget{Amount: amount, Currency: currency, From: 1}}))
	if rate > 0 {
		s.must("", s.Commit(cluster.ActedBy(s.t.Context(), "admin"), &operations.SetDisplayRate{DisplayRate: display}))
	}
}

func TestABudgetThatWouldCountNothingIsRefused(t *testing.T) {
	withEuroMachine(t, func(t *testing.T, s *shop) {
		s.order(status.Order{Verb: "cost/budget", Amount: "50 EUR"})
		for want, o := range map[string]status.Order{
			"needs an exchange rate":        {Amount: "300 AUD"},
			"AUD " + status.RateNeeded:      {Amount: "300 AUD"},
			"billed in EUR, not AUD":        {Amount: "300 AUD", Name: "AUD"},
			"the value of 1 EUR in AUD":     {Amount: "300 AUD", Rate: "0"},
			"as the value of 1 EUR in AUD.": {Amount: "300 AUD", Rate: "1.8 NZD"},
			"needs no exchange rate":        {Amount: "300 EUR", Rate: "1.65"},
			"exchange rate":                 {Amount: "300 AUD", Rate: "lots"},
		} {
			o.Verb = "cost/budget"
			if _, err := s.money.Do(cluster.ActedBy(t.Context(), "admin"), o); cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), want) {
				t.Errorf("%+v: got %v, want %q", o, err, want)
			}
		}
		if _, err := s.money.Do(t.Context(), status.Order{Verb: "cost/budget", Amount: "300 AUD"}); cluster.MissingOf(err) != status.MissingRate {
			t.Errorf("%v does not name the missing rate", err)
		}
		if s.wantBudget("50.00 EUR", "50.00 EUR"); s.costs().Display.Rate != 0 {
			t.Error("a refused order set the rate")
		}
	})
}

func TestABudgetKeepsTheCurrencyItWasEnteredIn(t *testing.T) {
	withEuroMachine(t, func(t *testing.T, s *shop) {
		words, err := s.money.Do(cluster.ActedBy(t.Context(), "admin"), status.Order{Verb: "cost/budget", Amount: "300 AUD", Rate: "1,50"})
		if want := "Budget set to 300.00 AUD (3.00 AUD spent so far). That is 200.00 EUR at 1 EUR = 1.5 AUD."; words != want || err != nil {
			t.Errorf("got %q, %v; want %q", words, err, want)
		}
		s.order(status.Order{Verb: "cost/rate", Amount: "2 AUD"})
		for _, rate := range []string{"1.2 AUD", "2 AUD"} { // A lower rate raises nothing, and going back loses nothing.
			s.order(status.Order{Verb: "cost/rate", Amount: rate})
			s.wantBudget("300.00 AUD", "150.00 EUR")
		}
		s.order(status.Order{Verb: "cost/budget", Amount: "2 EUR"})
		if p := s.concern("budget#100"); !strings.Contains(p.What, "4.00 AUD budget") {
			t.Errorf("the warning isn't in her currency: %+v", p)
		}
		s.order(status.Order{Verb: "cost/budget", Amount: "$4"})
		s.wantBudget("4.00 AUD", "2.00 EUR")
		if p := s.concern("budget#100"); !strings.Contains(p.What, "4.00 AUD budget") {
			t.Errorf("warning: %+v", p)
		}
		s.order(status.Order{Verb: "cost/rate"})
		s.wantBudget("4.00 AUD", "2.00 EUR")
		s.order(status.Order{Verb: "cost/budget", Amount: "0 AUD"})
		if s.wantBudget("0.00 AUD", "0.00 EUR"); !s.Operations().Ledger.Spent() {
			t.Error("a budget of zero allows spending")
		}
	})
}

func TestAnInvertedRateIsSavedButQuestioned(t *testing.T) {
	withEuroMachine(t, func(t *testing.T, s *shop) {
		for _, c := range []struct {
			order status.Order
			want  string
		}{
			{status.Order{Verb: "cost/budget", Amount: "300 AUD", Rate: "0.6"}, "That is 500.00 EUR at 1 EUR = 0.6 AUD. Is the exchange rate the wrong way round?"},
			{status.Order{Verb: "cost/rate", Amount: "0.5 AUD"}, "so you may mean 2.00. Your budget stays at 500.00 EUR, which is now 250.00 AUD."},
			{status.Order{Verb: "cost/rate", Amount: "1.5 AUD"}, "at 1 EUR = 1.5 AUD. Your budget"},
			{status.Order{Verb: "cost/budget", Amount: "100 EUR"}, "That is 150.00 AUD at 1 EUR = 1.5 AUD."},
		} {
			if words, err := s.money.Do(cluster.ActedBy(t.Context(), "admin"), c.order); err != nil || !strings.Contains(words, c.want) {
				t.Errorf("got %q, %v; want %q", words, err, c.want)
			}
		}
	})
}

func TestABudgetThatCountsNothingIsReportedUntilItHasARate(t *testing.T) {
	withEuroMachine(t, func(t *testing.T, s *shop) {
		s.store(300e6, "AUD", 0)
		if s.concern("budget-currency").Level != status.Fail {
			t.Errorf("no warning: %+v", s.money.Concerns())
		}
		s.order(status.Order{Verb: "cost/rate", Amount: "1.5 AUD"})
		if s.wantBudget("300.00 AUD", "200.00 EUR"); len(s.money.Concerns()) > 0 || s.costs().Used != 2e6 {
			t.Errorf("used %d, warnings %+v", s.costs().Used, s.money.Concerns())
		}
	})
}

func TestBudgetsStoredByReleases(t *testing.T) {
	withEuroMachine(t, func(t *testing.T, s *shop) {
		s.store(121_212, "EUR", 1_650_000) // converted from 0.20 AUD
		s.wantBudget("0.20 AUD", "0.12 EUR")
		s.store(200e6, "EUR", 1_650_000)
		s.wantBudget("200.00 EUR", "200.00 EUR")

		s.store(300e6, "AUD", 1_500_000) // the rate was added after the budget
		s.meter(0)
		s.wantBudget("300.00 AUD", "200.00 EUR")
		s.store(1e6, "AUD", 1_500_000)
		if s.meter(0); s.Operations().Ledger.Spent() || s.concern("budget-currency").What == "" {
			t.Error("an upgrade must warn of this budget instead of stopping the class")
		}
	})
}

func TestBillsAreReportedAfterTheCourseUntilTheyStop(t *testing.T) {
	withEuroMachine(t, func(t *testing.T, s *shop) {
		if billed := s.costs().Billed; len(billed) != 1 || billed[0].Name != "gpu1" || billed[0].Price != price || billed[0].Automatic || s.concern("course-billing").What != "" {
			t.Errorf("during the course: %+v, %+v", billed, s.money.Concerns())
		}
		ctx := cluster.ActedBy(t.Context(), "admin")
		s.must("", s.Commit(ctx, &course.End{}))
		if p := s.concern("course-billing"); !strings.HasSuffix(p.What, "48.00 EUR a day for: machine gpu1") {
			t.Errorf("after the course: %+v", p)
		}
		s.order(status.Order{Verb: "cost/price", Name: "gpu1", Amount: "0.0548 EUR"})
		if p := s.concern("course-billing"); p.Short != "Still paying 1.32 EUR a day" {
			t.Errorf("1.3152 EUR a day is shown as %q", p.Short)
		}
		_, fingerprint := s.CourseRecords()
		s.must("", s.Commit(ctx, &course.Archive{Course: course.Archived{Backup: "b", Key: "k"}, Fingerprint: fingerprint}))
		if s.concern("course-billing").What == "" {
			t.Error("archiving hid the bill")
		}
		delete(s.on, "gpu1")
		if s.meter(2 * time.Minute); s.concern("course-billing").What != "" || len(s.costs().Billed) > 0 || s.costs().Billed == nil {
			t.Errorf("after the machine has gone: %+v", s.money.Concerns())
		}
	})
}

func TestViewsRecogniseAutomaticDrains(t *testing.T) {
	if capacity.ByBudget != status.DrainedByBudget || capacity.ByTimetable != status.DrainedByTimetable {
		t.Error("the actors' names differ")
	}
}
