package agent

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/race"
)

func planClassNow(s *shop, server string) {
	s.t.Helper()
	now := time.Now()
	for step, at := range map[string]time.Time{"free": now, "end": now.Add(8 * time.Hour)} {
		order := status.Order{Verb: "timetable/add", Name: step, At: at.UnixMilli()}
		if _, err := s.nodes[server].operator.Do(cluster.ActedBy(s.t.Context(), "admin"), order); err != nil {
			s.t.Fatal(err)
		}
	}
}

func TestIdleMachineIsNeededWhileTheLeaderRestarts(t *testing.T) {
	race.SkipSlow(t)
	inVirtualTime(t, func(s *shop) {
		s.start("a", "queue")
		s.settled(1, 1)
		s.start("gpu", "gpu", func(c *config.Config) { c.DeadManAfter = time.Minute })
		time.Sleep(10 * time.Second)
		needed := func() bool { return s.nodes["gpu"].operator.Needed(s.t.Context()) }
		if needed() {
			s.t.Error("it is needed without a class")
		}
		planClassNow(s, "a")
		if !needed() {
			s.t.Error("it is not needed during class")
		}
		s.nodes["a"].kill()
		if !needed() {
			s.t.Error("it is not needed as soon as the leader is away")
		}
		time.Sleep(time.Minute)
		if needed() {
			s.t.Error("it is still needed after --dead-man-after")
		}
	})
}

// A restarted server's table is behind until it has replayed the log. Without a leader it stays so.
func TestRestartedServerReleasesNoMachineBeforeItHasCaughtUp(t *testing.T) {
	race.SkipSlow(t)
	inVirtualTime(t, func(s *shop) {
		s.start("a", "queue")
		s.settled(1, 1)
		s.start("b", "queue")
		s.settled(1, 2)
		gpu := s.start("gpu", "gpu")
		time.Sleep(10 * time.Second)
		s.nodes["b"].kill()
		planClassNow(s, "a")
		s.nodes["a"].kill()

		restarted := s.start("b", "queue")
		if steps := restarted.Core.Machine.Operations().Timetable.Steps; len(steps) != 0 {
			s.t.Fatalf("the server already has the timetable: %+v", steps)
		}
		var needed bool
		ask := func(server *testNode) error {
			return gpu.Client.Call(s.t.Context(), server.Self.ID, "operator/needed", struct{}{}, &needed)
		}
		var err error
		s.until("a new connection", time.Minute, func() bool {
			err = ask(restarted)
			return cluster.CodeOf(err) != cluster.Unavailable
		})
		if cluster.CodeOf(err) != cluster.NoLeader {
			s.t.Errorf("it answered needed=%t and %v, want a refusal", needed, err)
		}

		s.start("a", "queue")
		s.until("an answer", 2*time.Minute, func() bool { return ask(s.leader()) == nil })
		if !needed {
			s.t.Error("the machine is released during class")
		}
	})
}
