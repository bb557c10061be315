package doctor

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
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
