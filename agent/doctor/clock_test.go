package doctor

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

// stampedLog applies commands like a leader whose clock is wrong by an offset.
type stampedLog struct {
	tables *state.Machine
	offset time.Duration
}

func (l stampedLog) Propose(_ context.Context, cmds ...[]byte) ([][]byte, uint64, error) {
	index, _ := l.tables.Applied()
	return l.tables.Apply(index+1, time.Now().Add(l.offset).UnixMilli(), cmds), index + 1, nil
}

func TestTableTimeOnlyGoesBackToAConfirmedClock(t *testing.T) {
	const ahead, hour = 11 * time.Hour, int64(time.Hour / time.Millisecond)
	for name, c := range map[string]struct {
		realTime               time.Duration // ahead of this machine's clock
		running, wantCorrected bool
	}{
		"the clock was ahead": {wantCorrected: true},
		"the clock is behind": {realTime: ahead},
		"a job is running":    {running: true},
	} {
		t.Run(name, func(t *testing.T) {
			control := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Date", time.Now().Add(c.realTime).UTC().Format(http.TimeFormat))
			}))
			defer control.Close()
			defer cluster.AcceptClock()
			tables, now, price := state.New(slog.New(slog.DiscardHandler)), time.Now().UnixMilli(), jobs.Price{Hour: 2e6, Currency: "EUR"}
			history := []cluster.Command{
				&state.SetLevel{Level: state.Level},
				&operations.SetBudget{Budget: operations.Budget{Amount: 20e6, Currency: "EUR"}},
				&operations.Meter{Rentals: []operations.Rental{
					{Node: "earlier", From: now - 3*hour, Until: now - 2*hour, Price: price},
					{Node: "throughout", From: now - hour, Until: now + 11*hour, Price: price},
					{Node: "joined later", From: now + 11*hour, Until: now, Price: price},
					{Node: "meanwhile", From: now + 10*hour, Until: now + 11*hour, Price: price},
				}},
			}
			if lease := (jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "p"}, Worker: "gpu/0", Epoch: 1}); c.running {
				history = append(history, &jobs.Submit{ID: lease.Job, BodyHash: "h", Body: []byte("b")}, &jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease})
			}
			for _, cmd := range history {
				if _, err := (peer.Proposals{Log: stampedLog{tables, ahead}, Actor: "admin"}).Propose(t.Context(), cmd); err != nil {
					t.Fatal(err)
				}
			}

			check := WatchClock(&config.Config{ControlURL: control.URL}, tables, func() bool { return true }, peer.Proposals{Log: stampedLog{tables, 0}})
			if !check.When() {
				t.Fatal("table time is ahead, but that isn't reported")
			}
			_, err := check.Do(t.Context())
			wantSpent := map[bool]int64{true: 6, false: 28}[c.realTime == 0]
			if from := tables.Operations().Ledger.Last("joined later").From; c.realTime == 0 && from > time.Now().UnixMilli() {
				t.Errorf("a rental still begins %d ms from now", from-now)
			}
			if spent := tables.Operations().Ledger.Used() / 1e6; (err == nil) != c.wantCorrected || check.When() == c.wantCorrected || spent != wantSpent {
				t.Errorf("the check says %v, and %d EUR is spent; want %d", err, spent, wantSpent)
			}
		})
	}
}

// serveTime is a coordination server whose clock is ahead of this machine's. It fails while down is set.
func serveTime(t *testing.T, ahead time.Duration, down *atomic.Bool) *config.Config {
	control := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(ahead).UTC().Format(http.TimeFormat))
		if down.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	t.Cleanup(control.Close)
	t.Cleanup(cluster.AcceptClock)
	return &config.Config{ControlURL: control.URL}
}

func leading() bool { return true }

func TestLateAnswerCorrectsAServerThatStartedAhead(t *testing.T) {
	var down atomic.Bool
	down.Store(true)
	cfg, tables := serveTime(t, -11*time.Hour, &down), state.New(slog.New(slog.DiscardHandler))
	if ConfirmClock(t.Context(), cfg); cluster.ClockJump() != 0 {
		t.Fatal("the time of an error page was used")
	}
	now := time.Now()
	if _, err := (peer.Proposals{Log: stampedLog{tables, 0}}).Propose(t.Context(), &state.SetLevel{Level: state.Level}, &operations.Meter{Rentals: []operations.Rental{
		{Node: "gpu", From: now.Add(-13 * time.Hour).UnixMilli(), Until: now.UnixMilli(), Price: jobs.Price{Hour: 2e6, Currency: "EUR"}},
	}}); err != nil {
		t.Fatal(err)
	}
	down.Store(false)
	_, err := WatchClock(cfg, tables, leading, peer.Proposals{Log: stampedLog{tables, -11 * time.Hour}}).Do(t.Context())
	r := tables.Operations().Ledger.Last("gpu")
	if metered := (time.Duration(r.Until-r.From) * time.Millisecond).Round(time.Hour); metered != 2*time.Hour || err == nil || !strings.Contains(err.Error(), "11h") {
		t.Errorf("%s is metered, want 2h; the check says %v", metered, err)
	}
}

func TestStartUpDoesNotWaitForASilentCoordinationServer(t *testing.T) {
	gaveUp := make(chan struct{})
	control := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-gaveUp }))
	defer control.Close()
	defer close(gaveUp)
	if ConfirmClock(t.Context(), &config.Config{ControlURL: control.URL}); cluster.ClockJump() != 0 {
		t.Errorf("the clock was moved by %s", cluster.ClockJump())
	}
}

// reportClock delivers a GPU machine's report, with a clock that is 11 hours behind.
func reportClock(t *testing.T, to *reports.All) {
	raw, err := reports.OfWorker(&reports.Report{Clock: time.Now().Add(-11 * time.Hour).UnixMilli()})
	if err != nil {
		t.Fatal(err)
	}
	to.Take(peer.Who{Node: "gpu", Name: "gpu", GPU: true}, raw)
}

func TestGPUMachinesClockOnlyWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		others := reports.New()
		check := WatchClocks(&config.Config{Network: config.NetLoopback}, state.New(slog.New(slog.DiscardHandler)), leading, nil, others)
		for _, wantTrusted := range []bool{false, true} {
			reportClock(t, others)
			if _, err := check.Do(t.Context()); err == nil || !strings.Contains(err.Error(), "gpu's by 11h") || !check.When() {
				t.Errorf("the check says %v", err)
			}
			if trusted := others.ClockTrusted.Load(); trusted != wantTrusted || cluster.ClockJump() != 0 {
				t.Errorf("the server's clock is trusted: %v, want %v; it was moved by %s", trusted, wantTrusted, cluster.ClockJump())
			}
			time.Sleep(trustClockAfter + time.Second)
		}
	})
}

func TestConfirmedClockIsNotDisputed(t *testing.T) {
	others := reports.New()
	check := WatchClocks(serveTime(t, 0, new(atomic.Bool)), state.New(slog.New(slog.DiscardHandler)), leading, nil, others)
	for range 2 {
		reportClock(t, others)
		if _, err := check.Do(t.Context()); err != nil || check.When() {
			t.Errorf("the check says %v", err)
		}
	}
	if !others.ClockTrusted.Load() {
		t.Error("the server's clock isn't trusted")
	}
}
