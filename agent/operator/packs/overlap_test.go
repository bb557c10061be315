package packs

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// yieldingLog lets other goroutines run before each commit, as a real log does.
type yieldingLog struct {
	mu     sync.Mutex
	tables *state.Machine
}

func (l *yieldingLog) Propose(_ context.Context, cmds ...[]byte) ([][]byte, uint64, error) {
	for range 100 {
		runtime.Gosched()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	index, _ := l.tables.Applied()
	return l.tables.Apply(index+1, 1, cmds), index + 1, nil
}

func TestOverlappingRequestsAllSucceed(t *testing.T) {
	const requests = 23
	tables := state.New(slog.New(slog.DiscardHandler))
	registry := httptest.NewServer(http.NotFoundHandler())
	defer registry.Close()
	d := deskWith()
	d.Registry.URL = registry.URL
	d.World = &world.World{Machine: tables, Machines: d.Machines, Propose: peer.Proposals{Log: &yieldingLog{tables: tables}, Actor: "admin"}}
	if err := cluster.Commit(t.Context(), d.Propose, &state.SetLevel{Level: state.Level}); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	for i := range requests {
		running.Go(func() { // Nothing is fetched until Read runs.
			if _, err := d.Do(t.Context(), status.Order{Verb: "pack/ask", Name: fmt.Sprint("https://github.com/test/pack", i)}); err != nil {
				t.Errorf("request %d: %v", i, err)
			}
		})
	}
	running.Wait()
	if got := len(tables.Operations().Software.Packs); got != requests {
		t.Errorf("%d of %d requests were recorded", got, requests)
	}
}
