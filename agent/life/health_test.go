package life_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/life"
)

func TestExpiredCheckDoesNotGiveItsPassingReason(t *testing.T) {
	now := time.Now()
	h := life.NewHealth("test", func() time.Time { return now }, life.Check{
		Name: "certificate", Required: true, Fresh: 30 * time.Second, Cure: "Renew it.",
		Do: func(context.Context) (string, error) { return "valid until May", nil },
	})
	h.Try(t.Context(), 0)
	now = now.Add(time.Minute)
	report, problems := h.Report(), h.Problems()
	if report.Ready || len(problems) != 1 {
		t.Fatalf("got %+v and %+v, want a failure", report, problems)
	}
	for _, text := range []string{report.Checks[0].Detail + report.Checks[0].Cure, problems[0].What + problems[0].Cure} {
		if !strings.Contains(text, "has not finished") || strings.Contains(text, "valid until") || strings.Contains(text, "Renew") {
			t.Errorf("got %q", text)
		}
	}
	if got := problems[0].Short; got != "certificate check is overdue" {
		t.Errorf("the summary is %q", got)
	}
	if h.Try(t.Context(), 0); !h.Report().Ready {
		t.Error("not ready after the check has passed again")
	}
}
