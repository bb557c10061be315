package gpus

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// dog is a watchdog over a fleet without workers, on a clock of the test's.
func dog(t *testing.T, cfg config.Config) (w *watchdog, now *time.Time, ran *[]string) {
	t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	clock, all := time.Unix(1_800_000_000, 0), []string{}
	f := &Fleet{cfg: &cfg, log: cfg.Logger}
	w = &watchdog{f: f, contact: func() time.Time { return time.Time{} }, now: func() time.Time { return clock }}
	w.needed = func(context.Context) bool { return false }
	w.run = func(_ context.Context, event, command string) error {
		all = append(all, event+": "+command)
		return nil
	}
	w.heard = clock
	w.worked(clock)
	f.dog = w
	return w, &clock, &all
}

func TestHooksRunOnceAndNothingRunsWithoutThem(t *testing.T) {
	w, now, ran := dog(t, config.Config{IdleAfter: 30 * time.Minute, IdleHook: "off", DeadManAfter: 15 * time.Minute, DeadManHook: "alone"})
	for range 60 {
		*now = now.Add(time.Minute)
		w.look(t.Context())
	}
	if got := strings.Join(*ran, ", "); got != "dead-man: alone, idle: off" {
		t.Errorf("ran %s", got)
	}
	w, now, ran = dog(t, config.Config{IdleAfter: 30 * time.Minute, DeadManAfter: 15 * time.Minute})
	*now = now.Add(48 * time.Hour)
	w.look(t.Context())
	if len(*ran) != 0 {
		t.Errorf("without a hook %v ran", *ran)
	}
	m, err := newMeter(t.TempDir(), jobs.Price{Hour: 700_000, Currency: "EUR"}, w.now)
	if err != nil {
		t.Fatal(err)
	}
	b := m.bill()
	idle := w.idleFor(m)
	if len(idle) != 1 {
		t.Fatalf("it is idle for days, and %+v", idle)
	}
	if p, _ := idle[0].Problem("g", &b, *now); !strings.Contains(p.What, "0.70 EUR per hour") {
		t.Errorf("people are told %+v", p)
	}
}

func TestElectionDoesNotRunTheDeadManHook(t *testing.T) {
	w, now, ran := dog(t, config.Config{DeadManAfter: 15 * time.Minute, DeadManHook: "delete"})
	hasLeader := true
	w.contact = func() time.Time {
		if hasLeader {
			return *now
		}
		return time.Time{}
	}
	after := func(d time.Duration) { *now = now.Add(d); w.look(t.Context()) }
	after(time.Hour)
	hasLeader = false
	after(14 * time.Minute)
	if len(*ran) != 0 {
		t.Fatalf("after 14 minutes without a leader, ran %v", *ran)
	}
	after(time.Minute)
	if len(*ran) != 1 {
		t.Errorf("after 15 minutes without a leader, ran %v", *ran)
	}
}

func TestHookHasNoSecrets(t *testing.T) {
	t.Setenv("ADMIN_PASSWORD", "hidden")
	t.Setenv("COMFYUME_TS_AUTHKEY", "hidden")
	t.Setenv("USER_CREDENTIALS_USER001", "user001:hidden")
	out := filepath.Join(t.TempDir(), "out")
	if err := runHook(t.Context(), "idle", "env > "+out); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(out)
	if err != nil || strings.Contains(string(raw), "hidden") || !strings.Contains(string(raw), "COMFYUME_EVENT=idle") {
		t.Errorf("%v: %s", err, raw)
	}
	if err := runHook(t.Context(), "idle", "echo no such machine; exit 3"); err == nil || !strings.Contains(err.Error(), "no such machine") {
		t.Errorf("a hook that fails: %v", err)
	}
}

func TestNoticesOfProviders(t *testing.T) {
	body, status := "", http.StatusNotFound
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	}))
	defer s.Close()
	for _, c := range []struct {
		status int
		body   string
		want   bool
	}{{404, "", false}, {200, "FALSE", false}, {200, "NONE\n", false}, {200, "", false}, {200, "TRUE", true}, {200, `{"action":"terminate"}`, true}, {500, "TRUE", false}} {
		status, body = c.status, c.body
		if got := noticed(t.Context(), s.URL) != ""; got != c.want {
			t.Errorf("%d %q: %v", c.status, c.body, got)
		}
	}
	file := filepath.Join(t.TempDir(), "going")
	if noticed(t.Context(), file) != "" {
		t.Error("a file that is not there is a notice")
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	w, _, _ := dog(t, config.Config{SpotNotice: file})
	w.look(t.Context())
	if !w.f.isReclaimed() {
		t.Error("the notice is not heard")
	}
}

func TestStalledNoticeCheckDoesNotBlockTheWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w watchdog
		stalled, checks := make(chan string), 0
		check := func() string { checks++; return <-stalled }
		for range 3 {
			if notice := w.pollNotice(check); notice != "" {
				t.Fatalf("got %q during the stall", notice)
			}
		}
		stalled <- "reclaimed"
		if notice := w.pollNotice(check); notice != "reclaimed" || checks != 1 {
			t.Errorf("got %q after %d checks, want the result of the first", notice, checks)
		}
	})
}

func TestHookGetsNoneOfOurKeys(t *testing.T) {
	got := life.WithoutSecrets([]string{"PATH=/bin", "ADMIN_PASSWORD=x", "ADMIN_PASSWORD_FILE=y", "COMFYUME_ANYTHING=z", "TS_AUTHKEY=k", "USER_CREDENTIALS_USER001=u:p", "HF_TOKEN=t", "VERDA_TOKEN=kept", "NOTIFY_SOCKET=/run/systemd/notify", "WATCHDOG_USEC=1", "WATCHDOG_PID=1"})
	if strings.Join(got, " ") != "PATH=/bin VERDA_TOKEN=kept" {
		t.Errorf("%q", got)
	}
}

func TestIdleHookWaitsForTheEndOfTheClass(t *testing.T) {
	w, now, ran := dog(t, config.Config{IdleAfter: 30 * time.Minute, IdleHook: "off"})
	w.needed = func(context.Context) bool { return true }
	*now = now.Add(time.Hour)
	if w.look(t.Context()); len(*ran) != 0 {
		t.Fatal("it ran in the lunch break")
	}
	w.released.Store(true)
	if w.look(t.Context()); len(*ran) != 1 {
		t.Errorf("released, %v ran", *ran)
	}
}

func TestIdleHookThatFailsRunsAgain(t *testing.T) {
	w, now, _ := dog(t, config.Config{IdleAfter: 30 * time.Minute, IdleHook: "off"})
	runs := 0
	w.run = func(context.Context, string, string) error {
		if runs++; runs < 3 {
			return errors.New("the provider is down")
		}
		return nil
	}
	for minute := range 60 {
		*now = now.Add(time.Minute)
		if w.look(t.Context()); minute == 32 && runs != 1 || minute == 59 && runs != 3 {
			t.Errorf("%d runs in minute %d", runs, minute)
		}
	}
}
