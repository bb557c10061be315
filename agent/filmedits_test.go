package agent_test

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
)

// TestSimultaneousFilmEditsAreKeptOrRefused sends 200 edits through two gateways, and stops the leader, which is
// a third server, after the fiftieth response.
func TestSimultaneousFilmEditsAreKeptOrRefused(t *testing.T) {
	t.Parallel()
	const who, edits = "user001:secret", 200
	fabric := tailnettest.New()
	var servers []*running
	for _, name := range []string{"a", "b", "c"} {
		cfg := dev(t, t.TempDir())
		cfg.Dev, cfg.Hostname, cfg.Roles, cfg.Vote, cfg.Profile = false, name, []cluster.Role{cluster.Queue, cluster.Gateway}, consensus.VoteAuto, consensus.WAN
		cfg.Joined = fabric.Join("id-"+name, name, cfg.Tag())
		servers = append(servers, start(t, cfg))
	}
	at := -1
	until(t, "three ready voters", func() bool {
		at = slices.IndexFunc(servers, func(s *running) bool {
			n, _ := s.agent.Storage()
			log := n.Core.Raft.Status()
			return n.Core.Raft.Leads() && log.Voters() == 3 && n.Core.Machine.Level() == state.Level
		})
		return at >= 0 && !slices.ContainsFunc(servers, func(s *running) bool { return !s.agent.Health().Ready })
	})
	leader := servers[at]
	gateways := slices.Delete(servers, at, at+1)
	add := func(i int) (int, []byte) {
		g := gateways[i%2]
		status, body, _ := g.ask(http.MethodPost, g.door+"/workshop/film/shots", who, fmt.Sprintf(`{"shots":[{"prompt":"Edit %d."}]}`, i))
		return status, body
	}
	// A saved edit shows that a gateway has every earlier one.
	catchUp := func() {
		for i := range gateways {
			until(t, "a saved edit", func() bool { status, _ := add(edits + i); return status == http.StatusOK })
		}
	}
	catchUp()

	var requests sync.WaitGroup
	var answered, saved atomic.Int32
	var acknowledged [edits]bool
	for i := range edits {
		requests.Go(func() {
			status, body := add(i)
			if acknowledged[i] = status == http.StatusOK; acknowledged[i] {
				saved.Add(1)
			} else if status != http.StatusServiceUnavailable || !bytes.Contains(body, []byte(`"message"`)) {
				t.Errorf("edit %d: status %d: %s", i, status, body)
			}
			if answered.Add(1) == edits/4 {
				n, _ := leader.agent.Storage()
				fabric.Isolate("id-" + n.Self.Name)
				leader.stop()
			}
		})
	}
	requests.Wait()
	catchUp()
	for _, g := range gateways {
		_, body, _ := g.ask(http.MethodGet, g.door+"/workshop/film", who, "")
		for i, ok := range acknowledged {
			if n := bytes.Count(body, fmt.Appendf(nil, `"Edit %d."`, i)); n > 1 || ok && n == 0 {
				t.Errorf("edit %d (acknowledged: %v) is in the film %d times", i, ok, n)
			}
		}
	}
	t.Logf("%d of %d edits were acknowledged", saved.Load(), edits)
	if saved.Load() <= edits/2 {
		t.Error("most edits were refused")
	}
}
