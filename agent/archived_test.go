package agent

import (
	"maps"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestGPUMachineLearnsWhoWasArchivedWhileItWasOffline(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		server := s.start("a", "queue")
		s.settled(1, 1)
		machine := s.start("g", "gpu")
		s.until("a view and the current data format", time.Minute, func() bool {
			_, via, _ := machine.GPUOnly.Last()
			return via != "" && server.Core.Machine.Level() == state.Level
		})
		commit := func(cmd cluster.Command) {
			if err := cluster.Commit(cluster.ActedBy(s.t.Context(), "admin"), server.Core.Propose, cmd); err != nil {
				s.t.Fatal(err)
			}
		}
		s.fabric.Isolate("id-g")
		commit(&people.Put{Name: "ann", Hash: "$2a$10$hash"})
		commit(&people.Put{Name: "teacher", Hash: "$2a$10$hash"})
		commit(&course.End{Staff: []cluster.User{"teacher"}})
		_, fingerprint := server.Core.Machine.CourseRecords()
		commit(&course.Archive{Fingerprint: fingerprint, Course: course.Archived{Backup: "b", Key: "k", People: []course.Participant{{User: "ann", Record: history}}}})
		time.Sleep(10 * time.Second)
		s.fabric.HealAll()
		machine.RefreshStaleView(s.t.Context())
		for _, n := range []*testNode{server, machine} {
			if got := n.Archived(); !maps.Equal(got, map[cluster.User]int{"ann": 1}) {
				s.t.Errorf("%s counts %v, want ann once", n.name, got)
			}
		}
	})
}
