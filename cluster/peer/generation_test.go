package peer

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

// A GPU machine makes several calls at once. If one of them learns of a newer generation, the
// others are still refused for the old one, and must be retried too.
func TestCallIsRetriedWhenAnotherCallSwitchedTheGeneration(t *testing.T) {
	var current atomic.Pointer[cluster.Lineage]
	current.Store(&earlier)
	server := NewServer(gateOf("server", shop, Who{Node: "g", GPU: true}, nil), func() cluster.NodeID { return "server" }, slog.New(slog.DiscardHandler))
	server.add("ping", verb{access: Workers, serve: func(http.ResponseWriter, *http.Request, Who) error { return nil }})
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		current.Store(&shop)
		server.ServeHTTP(w, r)
	}))
	defer site.Close()
	client := NewClient(NewGate(GateConfig{
		Self: "g", Lineage: func() cluster.Lineage { return *current.Load() },
		Node:  func(id cluster.NodeID) Who { return Who{Node: id, Core: true, Member: true} },
		Later: func(cluster.NodeID, cluster.Lineage) {},
		Dial: func(ctx context.Context, _ cluster.NodeID, _ uint16) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", site.Listener.Addr().String())
		},
	}))
	defer client.Close()

	if err := client.Call(t.Context(), "server", "ping", struct{}{}, nil); !errors.Is(err, errFollowed) {
		t.Errorf("the call with the old generation returned %v, want a retry", err)
	}
	if err := client.Call(t.Context(), "server", "ping", struct{}{}, nil); err != nil {
		t.Errorf("the retry returned %v", err)
	}
}
