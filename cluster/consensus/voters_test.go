package consensus_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
)

func threeVoters(t *testing.T) *swarm {
	t.Helper()
	s := gather(t, 3, nil)
	t.Cleanup(s.end)
	s.vote()
	s.backUp("shared")
	return s
}

// backUp adds a user, and returns the position of each running member's backup.
func (s *swarm) backUp(user string) (backups []consensus.Position) {
	s.t.Helper()
	if _, err := put(s.leader(), user); err != nil {
		s.t.Fatal(err)
	}
	for _, m := range s.members {
		if m.log.Status().Stopped != "" {
			continue
		}
		s.until(m.name+" to catch up", func() bool { return m.knows(user) })
		im, body, err := m.log.Snapshot()
		if err != nil || body.Close() != nil {
			s.t.Fatal(err)
		}
		backups = append(backups, consensus.Position{Lineage: im.Lineage, Index: im.Index, Term: im.Term, At: im.Made})
		time.Sleep(time.Second)
	}
	return backups
}

// restart starts some members again, from earlier copies of their disks if any are given.
func (s *swarm) restart(members []*member, disks map[*member]string) {
	for _, m := range members {
		s.wires.part(m.name, true) // None may hand over its leadership.
	}
	for _, m := range members {
		m.stop()
	}
	for _, m := range members {
		if disk, ok := disks[m]; ok {
			m.dir = s.copyFolder(disk)
		}
		s.wires.part(m.name, false)
		m.start(s.t, nil)
	}
}

func (s *swarm) copyFolder(dir string) string {
	to := filepath.Join(s.t.TempDir(), "disk")
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		s.t.Fatal(err)
	}
	return to
}

func (s *swarm) copyDisks() map[*member]string {
	synctest.Wait()
	disks := map[*member]string{}
	for _, m := range s.members {
		disks[m] = s.copyFolder(m.dir)
	}
	return disks
}

func (s *swarm) follower() *member {
	leader := s.leader()
	return s.members[slices.IndexFunc(s.members, func(m *member) bool { return m != leader })]
}

func TestVotersAcceptTheirOwnBackups(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := threeVoters(t)
		disks, before := s.copyDisks(), s.leader().log.Lineage()
		seen := []consensus.Position{{Lineage: before, Index: 3}, {Index: 1 << 40, Term: 1 << 40}} // an earlier release's, and another workshop's
		check := func(step string) {
			seen = append(seen, s.backUp(step)...)
			for _, m := range s.members {
				if err := m.log.CheckBackups(seen); (err == nil) != m.log.Leads() || m.log.Lineage() != before {
					t.Fatalf("%s: %s has history %s, and says %v", step, m.name, m.log.Lineage(), err)
				}
			}
		}
		s.restart(s.members, nil)
		check("power-cut")
		s.restart([]*member{s.leader()}, nil)
		check("leader-restart")
		s.restart([]*member{s.leader()}, disks)
		check("one-rollback")

		lagging := s.follower()
		lagging.stop()
		check("follower-offline")
		lagging.start(t, nil)
		s.until("the follower to lead", func() bool { return s.leader().log.Transfer(t.Context(), cluster.NodeID(lagging.name)) == nil })
		check("follower-leads")
	})
}

func TestARestartedFollowerCausesNoElection(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := threeVoters(t)
		before := s.leader().log.Status().Term
		s.restart([]*member{s.follower()}, nil)
		s.backUp("later")
		if after := s.leader().log.Status().Term; after != before {
			t.Errorf("the term changed from %d to %d", before, after)
		}
	})
}

func TestVotersForkWhereTheyWereRolledBack(t *testing.T) {
	for name, c := range map[string]struct{ restartBefore, workAfter, snapshotAfter bool }{
		"a shorter log":                   {},
		"a restart and then a longer log": {restartBefore: true, workAfter: true},
		"a snapshot hides the ancestor":   {workAfter: true, snapshotAfter: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				s := threeVoters(t)
				s.restart(s.members, nil)
				seen := s.backUp("kept")
				shared := s.leader().log.Status()
				disks := s.copyDisks()
				if c.restartBefore {
					s.restart(s.members, nil)
				}
				s.backUp("lost1")
				seen = append(seen, s.backUp("lost2")...)
				lost := seen[len(seen)-1]

				s.restart(s.members, disks)
				leader := s.leader()
				for c.workAfter && leader.log.Status().Last <= lost.Index {
					s.leader() // It commits a barrier.
				}
				if c.snapshotAfter {
					s.backUp("later")
					shared.Term = 0 // Recovery must treat the ancestor as unproven.
				}
				own := leader.log.Status()
				if err := leader.log.CheckBackups(seen); cluster.CodeOf(err) != cluster.NoLeader || leader.log.Lineage() == shared.Lineage {
					t.Fatalf("the leader has history %s, and says %v", leader.log.Lineage(), err)
				}
				f := leader.log.Forks()[0]
				if f.Index != shared.Last || f.Term != shared.Term || f.Runs.Contains(lost.Index, lost.Term) || !f.Runs.Contains(own.Last, own.Term) {
					t.Errorf("the histories parted after entry %d of term %d, but the fork is %+v", shared.Last, shared.Term, f)
				}
			})
		})
	}
}
