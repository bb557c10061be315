package agent

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

func TestNoGatewayOrStorageStopsTheClass(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		leader := s.start("queue", "queue")
		s.settled(1, 1)
		mello := s.start("mello", "gateway")
		mac := s.start("mac", "gateway,queue", func(c *config.Config) { c.Vote, c.GatewayListen = consensus.VoteNever, "127.0.0.1:0" })
		s.start("gpu", "gpu", func(c *config.Config) { c.Price = jobs.Price{Hour: 2_300_000, Currency: "EUR"} })
		s.settled(1, 3)
		expect := func(after time.Duration, cause status.StopCause, kinds ...*condition.Kind) {
			s.t.Helper()
			time.Sleep(after)
			view := leader.view.View()
			if stop := view.Head.Stopped; stop == nil || stop.Cause != cause || kinds != nil && !strings.Contains(stop.Summary, "2.30") {
				s.t.Fatalf("the bar shows %+v, want %s", stop, cause)
			}
			for _, kind := range []*condition.Kind{condition.NoGateway, condition.NoStorage} {
				if slices.ContainsFunc(view.Attention, kind.Is) != slices.Contains(kinds, kind) {
					s.t.Fatalf("%s is wrong in %+v", kind.Code, view.Attention)
				}
			}
		}
		expect(time.Minute, status.StopNoGPU)
		mello.stop()
		expect(20*time.Second, status.StopNoGPU) // It may be restarting.
		expect(20*time.Second, status.StopNoGateway, condition.NoGateway)
		mac.kill()
		expect(time.Minute, status.StopNoStorage, condition.NoGateway, condition.NoStorage)
		s.start("mello", "gateway")
		expect(20*time.Second, status.StopNoGPU)
	})
}

// staleNetwork lists dead machines as online, as a coordination server can.
type staleNetwork struct{ tailnet.Network }

func (n staleNetwork) Peers(ctx context.Context) ([]tailnet.Peer, error) {
	peers, err := n.Network.Peers(ctx)
	for i := range peers {
		peers[i].Online = true
	}
	return peers, err
}

func TestReadsDoNotWaitForADeadServer(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		s.wrapNetwork = func(n tailnet.Network) tailnet.Network { return staleNetwork{n} }
		first := s.start("first", "queue,gateway")
		s.settled(1, 1)
		dead, gpu := s.start("dead", "gateway"), s.start("gpu", "gpu")
		s.settled(1, 2)
		dead.kill()
		time.Sleep(time.Minute)
		later := s.start("later", "gateway") // Its gossip has never known the dead server.
		time.Sleep(30 * time.Second)
		for _, n := range []*testNode{first, later, gpu} {
			if holders := n.Holders(); len(holders) == 0 || slices.Contains(holders, dead.Self.ID) {
				s.t.Errorf("%s reads from %v", n.name, holders)
			}
		}
		s.start("dead", "gateway")
		s.until("the server to be asked again", time.Minute, func() bool { return slices.Contains(later.Holders(), dead.Self.ID) })
	})
}
