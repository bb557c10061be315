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

func TestCheckSaysWhetherItIsWaitingForStartup(t *testing.T) {
	var result error
	h := life.NewHealth("test", time.Now, life.Check{Name: "gateway", Fresh: time.Hour, Do: func(context.Context) (string, error) { return "", result }})
	if got := h.Report().Checks[0].Waiting; got != life.WaitingForStartup {
		t.Errorf("before the first try: got %q", got)
	}
	for err, want := range map[error]life.Waiting{life.ErrOpening: life.WaitingForStartup, context.DeadlineExceeded: "", nil: ""} {
		result = err
		h.Try(t.Context(), 0)
		if got := h.Report().Checks[0].Waiting; got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

func TestStatusLineKeepsItsReleasedForm(t *testing.T) {
	for state, want := range map[life.ServiceState]string{
		life.StartFailed: "could not start: a: b",
		life.NotReady:    "not ready: a: b",
		life.OffTailnet:  "serving pages, but not on the tailnet: a: b",
	} {
		line := state.Line("a:\n b")
		if got, detail := life.ParseStatusLine(line); line != want || got != state || detail != "a: b" {
			t.Errorf("%q was read as %q and %q, want %q", line, got, detail, want)
		}
	}
}
