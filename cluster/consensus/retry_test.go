package consensus_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
)

var errPortInUse = errors.New("address already in use")

// obstruct puts something in the way of a path: a folder that can't be replaced, or a file. It returns the repair.
func obstruct(t *testing.T, path string, withFolder bool) (repair func()) {
	t.Helper()
	moved := os.Rename(path, path+".moved") == nil
	var err error
	if withFolder {
		err = os.MkdirAll(filepath.Join(path, "obstacle"), 0o700)
	} else {
		err = os.WriteFile(path, nil, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		err := os.RemoveAll(path)
		if moved {
			err = errors.Join(err, os.Rename(path+".moved", path))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// staysStopped checks that a log names its error, also after some retries, and only blames the disk for a disk's error.
func staysStopped(t *testing.T, m *member, err error) {
	t.Helper()
	for range 2 {
		stopped, disk := m.log.Status().Stopped, !errors.Is(err, errPortInUse)
		if err == nil || !strings.Contains(stopped, err.Error()) || (m.log.DiskError() != nil) != disk || strings.Contains(stopped, "disk error") != disk {
			t.Fatalf("the call returned %v, and the status says %q", err, stopped)
		}
		time.Sleep(25 * time.Second)
	}
}

// splitPair returns a voter and the standby that has taken over from it. Each has a user that the other lacks.
// They stay cut off from each other, as the real transport keeps generations apart.
func splitPair(t *testing.T) (s *swarm, voter, standby *member) {
	t.Helper()
	s = gather(t, 2, nil)
	voter, standby = s.members[0], s.members[1]
	s.until("the standby to follow", func() bool { return standby.log.Leader() == "n1" })
	s.wires.part("n2", true)
	time.Sleep(3 * time.Second)
	if err := standby.log.Recover(); err != nil {
		t.Fatal(err)
	}
	standby.lead(t)
	for _, m := range s.members {
		if _, err := put(m, "only-"+m.name); err != nil {
			t.Fatal(err)
		}
	}
	return s, voter, standby
}

func TestRejoinContinuesAfterAWriteError(t *testing.T) {
	for _, again := range []bool{false, true} { // A later takeover is met before the retry.
		bubble(t, func(t *testing.T) {
			s, voter, standby := splitPair(t)
			defer s.end()
			old := voter.log.Lineage()
			repair := obstruct(t, filepath.Join(voter.dir, "aside"), false)
			staysStopped(t, voter, voter.log.Rejoin(standby.log.Lineage()))
			if again {
				if err := standby.log.Recover(); err != nil {
					t.Fatal(err)
				}
				standby.lead(t)
				staysStopped(t, voter, voter.log.Rejoin(standby.log.Lineage()))
			}
			repair()
			time.Sleep(15 * time.Second)
			if stopped := voter.log.Status().Stopped; stopped != "" || voter.knows("only-n1") {
				t.Fatalf("after the repair, the status says %q and the table has %v", stopped, voter.names())
			}
			if err := voter.log.Rejoin(standby.log.Lineage()); err != nil {
				t.Fatal(err)
			}
			s.wires.part("n2", false)
			if err := standby.log.Add(t.Context(), "n1", voter.log.Incarnation()); err != nil {
				t.Fatal(err)
			}
			s.until("the new history", func() bool { return voter.knows("only-n2") })
			asides, err := voter.log.Asides()
			if err != nil || len(asides) == 0 || asides[0].Lineage != old {
				t.Fatalf("archives: %+v, %v; want one of %s", asides, err, old)
			}
			left, err := voter.log.Salvage(t.Context(), asides[0].Name)
			if err != nil || !(&member{node: &node{machine: left.(*state.Machine)}}).knows("only-n1") {
				t.Errorf("the archive lacks the old work: %v", err)
			}
		})
	}
}

func TestRejoinThatCannotBeginResumesTheOldLog(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s, voter, standby := splitPair(t)
		defer s.end()
		repair := obstruct(t, filepath.Join(voter.dir, "log", "identity.json"), true)
		if err := voter.log.Rejoin(standby.log.Lineage()); err == nil || voter.log.DiskError() == nil {
			t.Fatalf("Rejoin returned %v, and the status says %q", err, voter.log.Status().Stopped)
		}
		repair()
		s.until("Raft to run again", func() bool { return voter.log.Leads() && voter.knows("only-n1") })
	})
}

func TestTakeoverAfterAnInterruptedRejoinContinuesTheOldHistory(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s, voter, standby := splitPair(t)
		defer s.end()
		old := voter.log.Lineage().Generation
		repair := obstruct(t, filepath.Join(voter.dir, "aside"), false)
		staysStopped(t, voter, voter.log.Rejoin(standby.log.Lineage()))
		repair()
		if err := voter.log.Recover(); err != nil {
			t.Fatal(err)
		}
		s.until("its own work", func() bool { return voter.log.Leads() && voter.knows("only-n1") })
		if forks := voter.log.Forks(); len(forks) != 1 || forks[0].Parent != old {
			t.Errorf("forks: %+v; want one from %s", forks, old)
		}
	})
}

func TestFailedStartIsRetried(t *testing.T) {
	for _, step := range []string{"join", "seed", "refetch"} {
		t.Run(step, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				s := gather(t, 1, nil)
				defer s.end()
				first, m := s.members[0], &member{name: "n2", dir: t.TempDir(), wires: s.wires}
				s.members = append(s.members, m)
				var opensLeft atomic.Int64
				opensLeft.Store(1000)
				m.start(t, func(c *consensus.Config) {
					open := c.Stream
					c.Stream = func(incarnation string) (consensus.Stream, error) {
						if opensLeft.Add(-1) < 0 {
							return nil, errPortInUse
						}
						return open(incarnation)
					}
				})
				if step == "refetch" {
					s.join(m)
				}
				if _, err := put(first, "ann"); err != nil {
					t.Fatal(err)
				}
				im, body, err := first.log.Snapshot()
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() {
					if err := body.Close(); err != nil {
						t.Error(err)
					}
				})
				opensLeft.Store(1) // enough to install a snapshot
				switch step {
				case "join":
					opensLeft.Store(0)
					err = m.log.Join(im.Lineage)
				case "seed":
					err = m.log.Seed(im, body, im.Lineage.Generation)
				case "refetch":
					err = m.log.Refetch(im, body)
				}
				staysStopped(t, m, err)
				opensLeft.Store(1000)
				s.until("Raft to run", func() bool { return m.log.Status().Stopped == "" })
				if step == "join" {
					s.join(m)
				}
				s.until("the workshop data", func() bool { return m.knows("ann") })
			})
		})
	}
}

func TestInterruptedDownloadIsNamed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := gather(t, 2, nil)
		defer s.end()
		m := s.members[1]
		im := consensus.Image{Lineage: m.log.Lineage(), Index: 99, Term: 1, Size: 1, SnapshotShape: 1}
		err := m.log.Refetch(im, iotest.ErrReader(errors.New("connection reset")))
		if stopped := m.log.Status().Stopped; err == nil || !strings.Contains(stopped, "connection reset") {
			t.Errorf("Refetch returned %v, and the status says %q", err, stopped)
		}
	})
}

func TestFormSucceedsAfterAWriteError(t *testing.T) {
	bubble(t, func(t *testing.T) {
		m := &member{name: "n1", dir: t.TempDir(), wires: newWires()}
		var repair func()
		m.start(t, func(c *consensus.Config) {
			open := c.Stream
			c.Stream = func(incarnation string) (consensus.Stream, error) { // The disk fails once the store is open.
				repair = obstruct(t, filepath.Join(m.dir, "identity.json"), true)
				return open(incarnation)
			}
		})
		defer m.stop()
		if err := m.log.Form(); err == nil {
			t.Fatal("the identity was written")
		}
		repair()
		if err := m.log.Form(); err != nil || m.log.Lineage().Cluster == "" {
			t.Errorf("the second attempt: %v", err)
		}
	})
}
