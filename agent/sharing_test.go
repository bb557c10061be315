package agent

import (
	"reflect"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
)

func TestSharesAndCommentsSurviveFailover(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		for _, name := range []string{"a", "b", "c"} {
			s.start(name, "queue,gateway")
		}
		old := s.settled(3, 3)
		commit := func(n *testNode, cmds ...cluster.Command) {
			s.t.Helper()
			for _, cmd := range cmds {
				if err := cluster.Commit(s.t.Context(), n.Core.Propose.As("admin"), cmd); err != nil {
					s.t.Fatalf("%T: %v", cmd, err)
				}
			}
		}
		table := func(n *testNode) (out sharing.Snapshot) {
			n.Core.Machine.Sharing(func(t *sharing.Table, _ *files.Table) { out = t.Snapshot() })
			return out
		}
		s.until("the data format to rise", time.Minute, func() bool { return old.Core.Machine.Permits(sharing.KindPut) == nil })
		file := files.Picked{Place: files.Place{Area: files.Output, Name: "rain.mp4"}, Ref: history}
		comment := &sharing.AddComment{Share: 1, Author: sharing.Staff("admin"), Millis: 40, Text: "Cut here"}
		commit(old, &files.Adopt{User: "ann", Files: []files.File{{Place: file.Place, Ref: file.Ref}}},
			&sharing.Put{Owner: "ann", Take: "t", File: file, Title: "Rain", To: sharing.Audience{Class: true}}, comment, &sharing.SetPlaylist{Shares: []int64{1}})

		old.kill()
		s.until("another leader", 10*time.Second, func() bool { return s.leader() != nil && s.leader() != old })
		commit(s.leader(), comment)
		want := table(s.leader())
		if len(want.Shares) != 1 || len(want.Shares[0].Comments) != 2 || len(want.Playlist) != 1 {
			s.t.Fatalf("the new leader has %+v", want)
		}
		back := s.start(old.name, "queue,gateway")
		s.until("the old leader to catch up", time.Minute, func() bool { return reflect.DeepEqual(table(back), want) })
	})
}
