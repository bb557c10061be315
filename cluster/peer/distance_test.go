package peer

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// answerSyncs plays a gateway that answers after a delay, unless it is asleep.
func answerSyncs(c net.Conn, gate *Gate, delay time.Duration, asleep *atomic.Bool) {
	defer func() { _ = c.Close() }()
	if _, err := gate.receive(c, ForLink, ""); err != nil {
		return
	}
	for {
		var p parcel
		if readFrame(c, maxParcel, &p) != nil {
			return
		}
		if p.Sync != 0 && !asleep.Load() {
			time.AfterFunc(delay, func() { _ = writeFrame(c, p) })
		}
	}
}

func TestDistantOrSilentGatewayIsNeitherPreferredNorAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const near, far = 10 * time.Millisecond, 300 * time.Millisecond
		delays := map[cluster.NodeID]time.Duration{"mac": far, "server": near, "annex": near / 2}
		asleep := map[cluster.NodeID]*atomic.Bool{"mac": {}, "server": {}, "annex": {}}
		gate := gateOf("gpu", shop, Who{}, nil)
		gate.cfg.Dial = func(_ context.Context, node cluster.NodeID, _ uint16) (net.Conn, error) {
			here, there := net.Pipe()
			go answerSyncs(there, gateOf(node, shop, Who{Node: "gpu", GPU: true}, nil), delays[node], asleep[node])
			return here, nil
		}
		links := NewLinks(LinksConfig{
			Gate: gate, Report: func() []byte { return []byte("{}") }, Logger: slog.New(slog.DiscardHandler),
			Targets: func() []Target { return []Target{{"mac", true}, {"server", true}, {"annex", true}} },
		})
		go func() { _ = links.Run(t.Context()) }()
		check := func(when string, flush time.Duration, order ...cluster.NodeID) {
			t.Helper()
			if got := links.Nearest([]cluster.NodeID{"mac", "server", "annex"}); !slices.Equal(got, order) {
				t.Errorf("%s: the order is %v, want %v", when, got, order)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			began := time.Now()
			if links.Flush(ctx); time.Since(began) != flush {
				t.Errorf("%s: Flush took %s, want %s", when, time.Since(began), flush)
			}
		}
		time.Sleep(time.Second / 2)
		checkAll := func(when string, want time.Duration) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			began := time.Now()
			if links.FlushAll(ctx); time.Since(began) != want {
				t.Errorf("%s: FlushAll took %s, want %s", when, time.Since(began), want)
			}
		}
		check("all connected", near, "server", "annex", "mac")
		checkAll("all connected", far)
		asleep["server"].Store(true)
		asleep["annex"].Store(true)
		time.Sleep(5 * time.Second)
		check("only the Mac answers", far, "mac", "server", "annex")
		asleep["server"].Store(false)
		time.Sleep(15 * time.Second)
		check("the server is back", near, "server", "mac", "annex")
		asleep["mac"].Store(true)
		check("the Mac has just fallen asleep", near, "server", "mac", "annex")
		time.Sleep(5 * time.Second)
		checkAll("the Mac is silent", near)
	})
}
