package agent

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// startPaidShop starts a server whose gateway has the key of every job except "keyless", and a GPU machine.
func startPaidShop(s *shop, adjust ...func(*config.Config)) (server, machine *testNode) {
	s.start("a", "queue,gateway", adjust...)
	server = s.settled(1, 1)
	server.Core.Secrets.Store(&node.GatewaySecrets{Of: func(_ context.Context, id jobs.ID) (map[string]string, bool) {
		return map[string]string{"api_key_comfy_org": "key"}, id.Prompt != "keyless"
	}})
	return server, s.start("cpu", "gpu")
}

func (n *testNode) submitWithKey(prompt string, paid bool) {
	c := &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: prompt}, BodyHash: prompt, Body: []byte("body"), APINodes: paid, Secrets: n.Self.ID}
	if err := cluster.Commit(n.shop.t.Context(), n.Core.Propose, c); err != nil {
		n.shop.t.Fatal(err)
	}
}

// claimAs waits until a worker of this machine has been given a job.
func (n *testNode) claimAs(worker cluster.WorkerID) (l jobs.Lease) {
	n.shop.until("a job", time.Minute, func() bool {
		a, err := n.Work().Claim(n.shop.t.Context(), jobs.Claim{Worker: worker, Node: n.Self.ID})
		l = a.Lease
		return err == nil && l.Epoch > 0
	})
	return l
}

// Workers of earlier releases ask for the key with a bare lease, and commit Started only after sending the job.
func TestLeaderStartsAPaidJobForAnOlderWorker(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		server, machine := startPaidShop(s)
		for i, c := range []struct {
			prompt      string
			paid, older bool
			want        jobs.State
		}{
			{"older", true, true, jobs.Running},
			{"current", true, false, jobs.Assigned},
			{"free", false, true, jobs.Assigned},
			{"keyless", true, true, jobs.Assigned}, // It must be able to wait for its key.
		} {
			server.submitWithKey(c.prompt, c.paid)
			l := machine.claimAs(cluster.WorkerID(fmt.Sprint("cpu/", i)))
			var err error
			if c.older {
				err = machine.Client.Call(s.t.Context(), server.Self.ID, "work/secrets", l, nil)
			} else {
				_, _, err = machine.Work().Secrets(s.t.Context(), l)
			}
			if got := server.job(c.prompt).State; err != nil || got != c.want {
				s.t.Errorf("%s is %s (%v), want %s", c.prompt, got, err, c.want)
			}
		}
		machine.kill()
		s.until("the older worker's job to fail", 5*time.Minute, func() bool { return server.job("older").State == jobs.Failed })
		if got := server.job("current").State; got != jobs.Pending {
			s.t.Errorf("the job that was never sent is %s", got)
		}
	})
}

func TestOnlyPaidJobsFromBeforeATakeoverAreNotSent(t *testing.T) {
	const night = 11 * time.Hour
	for name, c := range map[string]struct {
		queued, takeover, after time.Duration // how wrong the clock is at each step
		empty                   bool          // nothing is queued before the takeover
	}{
		"the clock is right":               {},
		"corrected after the takeover":     {queued: night, takeover: night},
		"corrected before the takeover":    {queued: night},
		"the new leader's clock is behind": {takeover: -night, after: -night},
		"an empty workshop":                {queued: night, takeover: night, empty: true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(s *shop) {
				var offset atomic.Int64
				now := func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
				server, machine := startPaidShop(s, func(c *config.Config) { c.LogClock = now })
				setClock := func(wrongBy time.Duration) {
					offset.Store(int64(wrongBy))
					if err := cluster.Commit(s.t.Context(), server.Core.Propose, &state.RewindTime{To: now().Add(max(0, -wrongBy)).UnixMilli()}); err != nil {
						s.t.Fatal(err)
					}
				}
				setClock(c.queued)
				if !c.empty {
					server.submitWithKey("before", true)
				}
				setClock(c.takeover)
				if err := server.Core.Raft.Recover(); err != nil {
					s.t.Fatal(err)
				}
				s.leader()
				time.Sleep(time.Second)
				setClock(c.after)
				server.submitWithKey("after", true)
				if !c.empty {
					_, found, err := machine.Work().Secrets(s.t.Context(), machine.claimAs("cpu/0"))
					if j := server.job("before"); found || cluster.CodeOf(err) != cluster.Stale || j.State != jobs.Failed || !j.Failure.Message.Is(jobs.WhyNoRerun) {
						s.t.Fatalf("key handed over: %v (%v); the job is %s: %+v", found, err, j.State, j.Failure)
					}
				}
				if _, found, err := machine.Work().Secrets(s.t.Context(), machine.claimAs("cpu/0")); !found || err != nil {
					s.t.Errorf("the later job's key: %v, %v", found, err)
				}
			})
		})
	}
}
