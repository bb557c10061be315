package agent

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

func TestGPUMachineFetchesTheDashboardOnDemand(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		server := s.start("a", "queue")
		s.settled(1, 1)
		machine := s.start("g", "gpu")
		for i, name := range []cluster.User{"ann", "bob"} {
			if err := cluster.Commit(cluster.ActedBy(s.t.Context(), "admin"), server.Core.Propose, &people.Put{Name: name, Hash: "$2a$10$hash"}); err != nil {
				s.t.Fatal(err)
			}
			time.Sleep(30 * time.Second)
			if v, _, _ := machine.GPUOnly.Last(); len(v.Nodes) != 2 || len(v.People) != i+1 || v.Machines != nil {
				s.t.Errorf("with nobody looking, it fetched %+v", v)
			}
			if v := machine.view.View(); v.Counts.People != i+1 {
				s.t.Errorf("the first request shows %d people, want %d", v.Counts.People, i+1)
			}
		}
		time.Sleep(time.Minute)
		s.fabric.Isolate("id-g")
		time.Sleep(10 * time.Second)
		asked := time.Now()
		if v := machine.view.View(); time.Since(asked) > 0 || len(v.Machines) != 2 || v.Now-v.Head.Seen < 9000 {
			s.t.Errorf("offline, it took %s to show %+v", time.Since(asked), v)
		}
	})
}
