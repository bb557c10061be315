package agent

import (
	"os"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
)

// A server that an earlier release restores keeps its identity, but its workshop gets a new ID.
func TestGPUMachineFollowsOnlyItsOwnServerToANewWorkshop(t *testing.T) {
	form := func(c *config.Config) { c.Form = true } // instead of waiting for the dead server
	inVirtualTime(t, func(s *shop) {
		lost := s.start("a", "queue,gateway")
		s.settled(1, 1)
		gpu := s.start("g", "gpu")
		s.until("the GPU machine to join", time.Minute, func() bool { return gpu.view.View().Head.Via == "a" })
		original := gpu.Lineage()
		lost.kill()

		stranger := s.start("b", "queue,gateway", form)
		s.settled(1, 1)
		time.Sleep(2 * time.Minute)
		if gpu.Lineage() != original {
			t.Fatal("the GPU machine joined an unknown server's workshop")
		}
		stranger.kill()

		if err := os.RemoveAll(lost.cfg.StateDir); err != nil {
			t.Fatal(err)
		}
		restored := s.start("a", "queue,gateway", form)
		s.settled(1, 1)
		if restored.Lineage().Cluster == original.Cluster {
			t.Fatal("the workshop has its old ID")
		}
		s.until("the GPU machine to rejoin", 2*time.Minute, func() bool {
			_, ok := restored.Core.Machine.Node(gpu.Self.ID)
			return ok
		})
	})
}
