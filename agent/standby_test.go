package agent

import (
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestStandbyGetsNoWorkAndSleepsWithoutAnAlarm(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		f, gpu := newFailover(s), s.start("verda", "gpu")
		time.Sleep(10 * time.Second)
		if holders, gateways := gpu.Holders(), f.server.Gateways(); !slices.Equal(holders, []cluster.NodeID{"id-mello", "id-mac"}) || len(gateways) > 0 {
			s.t.Errorf("results go to %v, and the server's work to %v", holders, gateways)
		}
		s.fabric.Isolate("id-mac")
		time.Sleep(time.Minute)
		view := f.server.view.View()
		for _, p := range view.Attention {
			if p.Subject.Node == "mac" {
				s.t.Errorf("a sleeping standby needs attention: %s", p.Summary)
			}
		}
		if !slices.ContainsFunc(view.Readiness, condition.StandbyOffline.Is) {
			s.t.Error("the readiness check doesn't mention it")
		}
	})
}

func TestRemovedServersTemplatesStayUntilItsReplacementHasThem(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		f := newFailover(s)
		commit := func(c cluster.Command, wantFolderOf cluster.NodeID) {
			f.must(cluster.Commit(s.t.Context(), f.standby.Core.Propose, c))
			time.Sleep(5 * time.Second)
			f.standby.Core.Machine.Classroom(func(table *classroom.Table) {
				if got := table.Folders(); len(got) != 1 || got[0].Node != wantFolderOf {
					s.t.Errorf("after %T: got %v", c, got)
				}
			})
		}
		lesson := []classroom.Template{{Name: "lesson.json", Ref: history, Size: 1}}
		commit(&classroom.SetFolder{Folder: classroom.Folder{Node: "id-mello", Templates: lesson}}, "id-mello")
		f.loseServer()
		commit(&state.LeaveNode{ID: "id-mello"}, "id-mello")
		s.start("new", "queue,gateway")
		s.settled(1, 2)
		commit(&classroom.SetFolder{Folder: classroom.Folder{Node: "id-new", Templates: lesson}}, "id-new")
	})
}
