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
